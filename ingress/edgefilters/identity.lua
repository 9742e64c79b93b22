-- Checks API keys and the places of tokens, forwards claims, and finds the values that rate limits count by.
--
-- key_lines has a line "policy ID " for each policy, and then a line "DIGEST CONSUMER TIER" for each of its keys.
-- The filter context of the route has five lists:
--   tokens   {policy, places}  see tokens.lua
--   keys     {policy, header}  the request needs a key of each policy
--   remove   names of headers
--   forward  {header, claim}   a claim is the path to a value in the metadata of the JWT filter
--   counts   {name, per, header, claim, key, subject, tier}  key is a policy; subject and tier are claims

local keys = {}
do
  local current
  for first, second, third in key_lines:gmatch("(%S+) (%S+) (%S*)\n") do
    if first == "policy" then
      current = {}
      keys[second] = current
    else
      current[first] = {consumer = second, tier = third}
    end
  end
end

local longest_key = 256

local function key_in(headers, name)
  local value = headers:get(name) or ""
  if name == "authorization" then
    value = value:match(after_bearer) or ""
  end
  return #value <= longest_key and value or ""
end

-- check_keys returns the owner of the request's key for each policy, or nil if a key is missing or unknown.
local function check_keys(headers, required)
  local owners = {}
  for _, r in ipairs(required) do
    local known = assert(keys[r.policy], "the gateway does not have the API keys of " .. r.policy)
    local key = key_in(headers, r.header)
    owners[r.policy] = key ~= "" and known[sha256(key)]
    if not owners[r.policy] then
      return nil
    end
  end
  return owners
end

-- forward_owner replaces the keys with the consumer and the tier that the widest policy gives them.
-- It returns the keys by their headers.
local function forward_owner(headers, required, owners)
  local removed = {}
  for _, r in ipairs(required) do
    removed[r.header] = removed[r.header] or key_in(headers, r.header)
    headers:remove(r.header)
  end
  local owner = required[1] and owners[required[1].policy]
  if owner then
    headers:replace("x-verified-consumer", owner.consumer)
    if owner.tier ~= "" then
      headers:replace("x-verified-tier", owner.tier)
    end
  end
  return removed
end

-- forward_claims sets each header from the first entry that names it. It leaves out the text that a header cannot
-- carry: a backend would take "admin " for "admin".
local function forward_claims(headers, forward, verified)
  local done = {}
  for _, f in ipairs(forward) do
    if not done[f.header] then
      done[f.header] = true
      headers:remove(f.header)
      local text = claim(verified, f.claim)
      if text ~= "" and not text:find("%c") and text:sub(1, 1) ~= " " and text:sub(-1) ~= " " then
        headers:add(f.header, text)
      end
    end
  end
end

-- count returns the tier of a request, and the value that one limit counts it by.
local function count(c, headers, removed_keys, owners, verified)
  local owner = owners[c.key] or {consumer = claim(verified, c.subject), tier = claim(verified, c.tier)}
  if c.per == "Consumer" then
    return owner.tier, owner.consumer
  elseif c.per == "Tier" then
    return owner.tier, owner.tier
  elseif c.per == "Header" then
    return owner.tier, headers:get(c.header) or removed_keys[c.header] or ""
  end
  return owner.tier, claim(verified, c.claim)
end

-- identify returns why a request gets status 401, or nil.
local function identify(handle)
  local plan, headers, metadata = handle:filterContext(), handle:headers(), handle:streamInfo():dynamicMetadata()
  local required = plan:get("keys")
  local owners = check_keys(headers, required)
  if not owners then
    return "the API key is missing or unknown\n"
  end
  local verified = {metadata = metadata, tokens = {}}
  local places = plan:get("tokens") or {}
  local checked = check_tokens(headers, places, verified)
  if not checked then
    return "expected one valid token, and nothing else in its header\n"
  end
  for _, name in ipairs(plan:get("remove")) do
    headers:remove(name)
  end
  local removed_keys = forward_owner(headers, required, owners)
  remove_unchecked(headers, places, checked)
  forward_claims(headers, plan:get("forward"), verified)
  -- Limits come last, so that they count by the headers that the backend gets.
  for _, c in ipairs(plan:get("counts")) do
    local tier, value = count(c, headers, removed_keys, owners, verified)
    -- The replicas get a digest, because the value may be long, secret, or not UTF-8.
    metadata:set("federator.edge", c.name, {tier = tier:match("^[%w._-]+$") or "", value = sha256(value)})
  end
end

-- Envoy lets a request pass if a script fails, so every error is caught.
function envoy_on_request(handle)
  local ran, result = pcall(identify, handle)
  if not ran then
    handle:logDebug(tostring(result))
    handle:respond({[":status"] = "500", ["content-type"] = "text/plain"}, "the edge policy cannot be applied\n")
  elseif result then
    handle:respond({[":status"] = "401", ["content-type"] = "text/plain"}, result)
  end
end
