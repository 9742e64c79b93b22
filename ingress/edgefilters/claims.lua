-- Reads the claims of verified tokens as text.
--
-- Envoy records every number as a double, which has only 53 bits. A number that may have lost digits is therefore
-- read again from the token. Envoy has verified that token, so its JSON is valid.

local base64_values = {}
do
  local alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
  for i = 1, #alphabet do
    base64_values[alphabet:sub(i, i)] = i - 1
  end
end

local function decode_base64url(text)
  local bytes, pending, bits = {}, 0, 0
  for digit in text:gmatch("[^=]") do
    pending = pending * 64 + base64_values[digit]
    bits = bits + 6
    if bits >= 8 then
      bits = bits - 8
      bytes[#bytes + 1] = string.char(math.floor(pending / 2 ^ bits))
      pending = pending % 2 ^ bits
    end
  end
  return table.concat(bytes)
end

-- read_string returns the JSON string that starts at a position, and the position after it. It undoes only the escapes
-- that the name of a claim can have.
local function read_string(json, start)
  local at = json:find('["\\]', start + 1)
  while json:sub(at, at) == "\\" do
    at = json:find('["\\]', at + 2)
  end
  local function character(hex)
    return string.char(tonumber(hex, 16))
  end
  local text = json:sub(start + 1, at - 1):gsub("\\u00(%x%x)", character):gsub("\\/", "/")
  return text, at + 1
end

-- read_value is like read_string for any JSON value. It returns numbers as they are written.
local function read_value(json, at)
  at = json:find("[^%s:]", at)
  local opening = json:sub(at, at)
  if opening == '"' then
    return read_string(json, at)
  elseif opening ~= "{" and opening ~= "[" then
    local literal = json:match("^[^%s,%]}]+", at)
    return literal, at + #literal
  end
  local items = {}
  at = json:find("%S", at + 1)
  while not json:find("^[%]}]", at) do
    local key = #items + 1
    if opening == "{" then
      key, at = read_string(json, at)
    end
    items[key], at = read_value(json, at)
    at = json:find("[^%s,]", at)
  end
  return items, at + 1
end

-- written_number returns the number at a path, whose first element is a policy, as the token has it.
local function written_number(verified, path, rounded)
  local policy = path[1]
  verified.written = verified.written or {}
  if not verified.written[policy] then
    verified.written[policy] = read_value(decode_base64url(verified.tokens[policy]:match("%.(.-)%.")), 1)
  end
  local value = verified.written
  for _, key in ipairs(path) do
    value = value[key]
  end
  assert(tonumber(value) == rounded, "the token does not have the claim that Envoy has recorded")
  return value
end

local function as_text(verified, path, value)
  if type(value) == "number" then
    local is_exact = value % 1 == 0 and math.abs(value) < 2 ^ 53
    return is_exact and string.format("%.0f", value) or written_number(verified, path, value)
  elseif type(value) ~= "table" then
    return value == nil and "" or tostring(value)
  end
  local items = {}
  for i, item in ipairs(value) do
    table.insert(path, i)
    items[i] = as_text(verified, path, item)
    table.remove(path)
  end
  return table.concat(items, ",")
end

-- claim returns the text of a claim, which is empty if it is missing or an object.
local function claim(verified, path)
  if not path then
    return ""
  end
  local value = payloads(verified)
  for _, key in ipairs(path) do
    if type(value) ~= "table" then
      return ""
    end
    value = value[key]
  end
  return as_text(verified, path, value)
end

