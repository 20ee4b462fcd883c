// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Our rows about durable actors.
namespace coppice::bench {

void durable_64(std::chrono::seconds);
void durable_512(std::chrono::seconds);
void journal_append(std::chrono::seconds);
void table_row(std::chrono::seconds);
void indexed_change(std::chrono::seconds);
void journal_paging(std::chrono::seconds);
void index_paging(std::chrono::seconds);
void table_activation(std::chrono::seconds);
void bulk_append(std::chrono::seconds);
void bulk_append_trimmed(std::chrono::seconds);
void bulk_put(std::chrono::seconds);
void bulk_erase(std::chrono::seconds);
void bulk_update(std::chrono::seconds);
void queue_put(std::chrono::seconds);
void queue_through(std::chrono::seconds);
void queue_backlog(std::chrono::seconds sending);
void confirmed_read(std::chrono::seconds);
void takeover_100k(std::chrono::seconds);

}  // namespace coppice::bench
