// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// Reports that the current test case cannot run on this machine: `return skip_test("why");`.
/// Unless another case fails, the program exits with 77, and ctest lists the file as skipped.
void skip_test(const char* reason);
