// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// A registry on three nodes. README.md describes each row.
namespace coppice::bench {

void registry_add(std::chrono::seconds);
void registry_add_refs(std::chrono::seconds);
void registry_add_shared(std::chrono::seconds);
void registry_lookup(std::chrono::seconds);
void registry_remove(std::chrono::seconds);
void registry_idle(std::chrono::seconds);
void registry_bytes(std::chrono::seconds);

}  // namespace coppice::bench
