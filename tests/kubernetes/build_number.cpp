// SPDX-License-Identifier: BSD-3-Clause
#include "build_number.hpp"

int shop::build_number() { return BUILD_NUMBER; }
