// SPDX-License-Identifier: BSD-3-Clause
#pragma once

// What the cases need, compiled once for all of them.

#include <any>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include <coppice/actors/codec/ref_codec.hpp>
#include <coppice/actors/delegate.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/in_memory.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/spawn_subtree.hpp>
