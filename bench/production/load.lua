-- SPDX-License-Identifier: BSD-3-Clause
-- wrk -s load.lua URL -- METHOD PATTERN ACTORS [BODY-FILE]
-- Each K in PATTERN becomes a random number below ACTORS, and each U a new random id. A pattern
-- that begins with /once also gets such an id as its idempotency key.
local parts, actors, next_id, run = {}, 1, 0, ""

function init(args)
  local method, pattern = args[1], args[2]
  local seed = io.open("/dev/urandom"):read(6)
  run = string.rep("%02x", 6):format(seed:byte(1, 6))
  math.randomseed(tonumber(run, 16))
  actors = tonumber(args[3])
  local body = args[4] and io.open(args[4]):read("*a") or (method == "POST" and "" or nil)
  local key = pattern:find("^/once") and "\1U\1" or nil
  local path = pattern:gsub("[KU]", "\1%0\1")
  local text = wrk.format(method, path, {["Idempotency-Key"] = key}, body)
  for part in (text .. "\1"):gmatch("([^\1]*)\1") do parts[#parts + 1] = part end
end

-- As long as a UUID, and sorted as randomly.
local function new_id()
  next_id = next_id + 1
  local high, low = math.random(0, 0xfffffff), math.random(0, 0xfffffff)
  return ("%07x%07x%s%010x"):format(high, low, run, next_id)
end

function request()
  local filled = {}
  for i, part in ipairs(parts) do
    filled[i] = i % 2 == 1 and part or part == "U" and new_id() or math.random(actors) - 1
  end
  return table.concat(filled)
end

function done(all)
  local e = all.errors
  local failed = e.status + e.connect + e.read + e.write + e.timeout
  print("summary:", all.requests, all.duration / 1e6, failed)
end
