// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

/// Throws for an unknown language, except in the program `bookings_fixed`.
std::string explain_timeout(const std::string& language);
