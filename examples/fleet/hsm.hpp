// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// The C interface of a hardware security module. Signs `text`, and returns 0 on success. The call
/// blocks its thread.
extern "C" int hsm_sign(const char* text, unsigned* signature);
