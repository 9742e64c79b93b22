-- Fetches key sets for the JWT filter, and keeps the last good answer of each login server; see keysets.go.
--
-- The path of a request is /ACTION/ID/SECONDS/CLUSTER,HOST/PATH. The actions are:
--   refresh  fetches and stores the key set, unless that was done within SECONDS, and reports failures to the replicas
--   read     answers at once with the stored key set, or fetches it if there is none

local largest_key_set = 1024 * 1024
local longest_pause_ms = 5000
-- A single failure is normal, for example while Envoy resolves the name of a new server.
local failures_to_report = 2
-- An entry is dropped this long after its next refresh was due, because no policy uses it any more.
local forget_after_ms = 60 * 1000

-- entries has {keys, fetched_at, failures, tried_at, pause_ms, wanted_until} for each ID.
local entries = {}

-- fetch returns a key set, or nil and the status of the answer.
local function fetch(handle, source)
  local request = {[":method"] = "GET", [":authority"] = source.host, [":path"] = source.path, ["user-agent"] = "federator"}
  local options = {timeout_ms = fetch_timeout_ms, send_xff = false}
  local called, headers, body = pcall(handle.httpCall, handle, source.cluster, request, "", options)
  if not called then
    return nil, "503"
  end
  local is_key_set = body and #body <= largest_key_set and body:find('^%s*{') and body:find('"keys"') and body:find('"kty"')
  if headers[":status"] ~= "200" or not is_key_set then
    return nil, headers[":status"]
  end
  return body
end

-- text_field encodes a protobuf field of less than 128 bytes.
local function text_field(number, text)
  return string.char(number * 8 + 2, #text) .. text
end

-- report sends a ReportRequest of keysets.proto by gRPC, and does not wait for the answer.
local function report(handle, id, status, has_keys)
  local message = text_field(1, id) .. text_field(2, own_address) .. text_field(3, status) .. string.char(4 * 8, has_keys and 1 or 0)
  local request = {
    [":method"] = "POST",
    [":authority"] = replicas_cluster,
    [":path"] = report_method,
    ["content-type"] = "application/grpc",
    ["te"] = "trailers",
  }
  local frame = string.char(0, 0, 0, 0, #message) .. message
  pcall(handle.httpCall, handle, replicas_cluster, request, frame, {timeout_ms = fetch_timeout_ms, asynchronous = true})
end

local function forget_unused(now)
  for id, entry in pairs(entries) do
    if now > entry.wanted_until then
      entries[id] = nil
    end
  end
end

-- within is false if the clock was set back.
local function within(now, since, milliseconds)
  return now >= since and now - since < milliseconds
end

-- refresh returns nil if the JWT filter should ask again soon. Each filter chain asks, and only one of them fetches.
local function refresh(handle, id, period_ms, source)
  local now = handle:timestamp()
  local entry = entries[id] or {fetched_at = 0, failures = 0, tried_at = 0, pause_ms = 0, wanted_until = 0}
  entries[id] = entry
  entry.wanted_until = math.max(entry.wanted_until, now + period_ms + forget_after_ms)
  if entry.failures == 0 and within(now, entry.fetched_at, 0.8 * period_ms) then
    return entry.keys
  elseif within(now, entry.tried_at, entry.pause_ms) then
    return nil
  end
  forget_unused(now)
  -- The call does not return if the JWT filter is replaced meanwhile. So the pause must not rely on its end.
  entry.tried_at = now
  entry.pause_ms = math.min(fetch_timeout_ms, period_ms)
  local keys, status = fetch(handle, source)
  if keys then
    if entry.failures >= failures_to_report then
      report(handle, id, "", true)
    end
    entry.keys = keys
    entry.fetched_at = now
    entry.failures = 0
    entry.pause_ms = 0
    return keys
  end
  entry.failures = entry.failures + 1
  entry.pause_ms = math.min(500 * entry.failures, longest_pause_ms, period_ms)
  if entry.failures >= failures_to_report then
    report(handle, id, status, entry.keys ~= nil)
  end
  return nil
end

-- read stores nothing on a worker thread, which has no entries because it gets no refresh.
local function read(handle, id, source)
  local keys = entries[id] and entries[id].keys or fetch(handle, source)
  if entries[id] and not entries[id].keys then
    entries[id].keys = keys
  end
  return keys
end

function envoy_on_request(handle)
  local action, id, seconds, cluster, host, path = handle:headers():get(":path"):match("^/(%a+)/(%x+)/(%d+)/([^,]+),([^/]+)(/.*)")
  local source = {cluster = cluster, host = host, path = path}
  local keys
  if action == "refresh" then
    keys = refresh(handle, id, 1000 * tonumber(seconds), source)
  else
    keys = read(handle, id, source)
  end
  handle:respond({[":status"] = keys and "200" or "503"}, keys or "no keys")
end
