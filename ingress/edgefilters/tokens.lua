-- Makes sure that a backend finds no token that Envoy's JWT filter has not verified.
--
-- That filter has accepted the request. But it reads only a part of a header, only the first cookie of a name, and only
-- the places of the first provider that accepts. Each entry of the list tokens has a policy, and the places
-- {provider, header, cookie} of its providers. It has one place if they all read the same.
--
-- verified has the metadata of the request, and gets the token of each policy.

local after_bearer = "^[Bb][Ee][Aa][Rr][Ee][Rr] +(.*)"
local only_a_token = "^[%w_.=-]+$"

-- payloads returns what the JWT filter has recorded. Many rules never need it.
local function payloads(verified)
  verified.payloads = verified.payloads or verified.metadata:get("envoy.filters.http.jwt_authn") or {}
  return verified.payloads
end

-- accepted_place returns nil if a provider has accepted one of its two tokens, and refused the other.
local function accepted_place(places, verified)
  if #places == 1 then
    return places[1]
  end
  local accepted
  for _, place in ipairs(places) do
    if payloads(verified)[place.provider] then
      if accepted then
        return nil
      end
      accepted = place
    end
  end
  return accepted
end

-- is_other_credential is true for a value of Authorization such as that of the scheme Basic.
local function is_other_credential(name, value)
  return name == "authorization" and not value:lower():find("^bearer") and not value:find("%.[%w_-]+%.")
end

-- token_in_header returns nil if the header has no token, and false if it has anything beside one token.
local function token_in_header(headers, name)
  local value = headers:get(name)
  if not value then
    return nil
  elseif name ~= "authorization" then
    return value:match(only_a_token) or false
  end
  local token = (value:match(after_bearer) or ""):match(only_a_token)
  if token then
    headers:replace(name, "Bearer " .. token)
    return token
  elseif is_other_credential(name, value) then
    return nil
  end
  return false
end

-- filter_cookies removes whatever a backend might read as a cookie. With keep_first it keeps the one that Envoy reads,
-- and returns its value.
local function filter_cookies(headers, name, keep_first)
  local literal = name:gsub("%p", "%%%0")
  local kept, first, changed = {}, nil, false
  for i = 0, headers:getNumValues("cookie") - 1 do
    for cookie in headers:getAtIndex("cookie", i):gmatch("[^;]+") do
      local value = keep_first and not first and cookie:match("^ *" .. literal .. "=(.*)")
      first = value or first
      if value or not (" " .. cookie):find("[%s,]" .. literal .. "%s*=") then
        kept[#kept + 1] = cookie:match("^ *(.*)")
      else
        changed = true
      end
    end
  end
  if changed then
    headers:remove("cookie")
    if #kept > 0 then
      headers:add("cookie", table.concat(kept, "; "))
    end
  end
  return first
end

-- check_token records the places of one policy's token in checked. It returns false if the request must be refused.
local function check_token(headers, r, verified, checked)
  if r.optional and not payloads(verified)[r.policy] then
    return true -- remove_unchecked clears its places
  end
  local place = accepted_place(r.places, verified)
  if not place then
    return false
  end
  local token = token_in_header(headers, place.header)
  if token == false then
    return false
  end
  checked.headers[place.header] = true
  if place.cookie then
    checked.cookies[place.cookie] = true
    local in_cookie = filter_cookies(headers, place.cookie, true)
    -- With both, Envoy records the claims of the header.
    token = token or in_cookie
  end
  verified.tokens[r.policy] = token
  return true
end

-- check_tokens returns the headers and the cookies that Envoy has verified, or nil if the request must be refused.
local function check_tokens(headers, required, verified)
  local checked = {headers = {}, cookies = {}}
  for _, r in ipairs(required) do
    if not check_token(headers, r, verified, checked) then
      return nil
    end
  end
  return checked
end

-- remove_unchecked removes the tokens in the places of the providers that have not accepted the request.
local function remove_unchecked(headers, required, checked)
  for _, r in ipairs(required) do
    for _, place in ipairs(r.places) do
      local value = not checked.headers[place.header] and headers:get(place.header)
      if value and not is_other_credential(place.header, value) then
        headers:remove(place.header)
      end
      if place.cookie and not checked.cookies[place.cookie] then
        filter_cookies(headers, place.cookie, false)
      end
    end
  end
end

