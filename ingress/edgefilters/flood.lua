
-- Corrects Retry-After in the answers of the flood guard, which knows only when its own bucket has room again.
--
-- The guard passes some of a client's requests on to the replicas. Their answer says how long the client must wait.
-- The filter context of the route has guard = {limits, counts, address}: a digest of the limits, the names of their
-- values in the metadata, and whether one counts by address.

local most_remembered = 1000
-- ends has the time, in milliseconds, until which the replicas refuse each client. Once it is full, it becomes older.
local ends, older, remembered = {}, {}, 0

local function client_of(handle, guard)
  local stream = handle:streamInfo()
  local parts = {guard.limits}
  if guard.address then
    parts[2] = stream:downstreamRemoteAddress():gsub(":%d+$", "")
  end
  local counts = stream:dynamicMetadata():get("federator.edge")
  for _, name in ipairs(guard.counts) do
    parts[#parts + 1] = counts[name].tier .. "/" .. counts[name].value
  end
  return table.concat(parts, " ")
end

local function remember(client, at)
  if not ends[client] then
    if remembered == most_remembered then
      older = ends
      ends = {}
      remembered = 0
    end
    remembered = remembered + 1
  end
  ends[client] = at
end

function envoy_on_response(handle)
  local headers = handle:headers()
  local seconds = tonumber(headers:get("retry-after") or "")
  local guard = seconds and handle:filterContext():get("guard")
  if not guard then
    return
  elseif headers:get("x-federator-flood") then
    headers:remove("x-federator-flood")
    local client = client_of(handle, guard)
    local left = math.ceil(((ends[client] or older[client] or 0) - handle:timestamp()) / 1000)
    headers:replace("retry-after", string.format("%d", math.max(seconds, left)))
  elseif headers:get("x-envoy-ratelimited") then
    remember(client_of(handle, guard), handle:timestamp() + 1000 * seconds)
  end
end
