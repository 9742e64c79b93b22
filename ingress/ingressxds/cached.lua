-- Runs between the cache and a backend. The cache sends its requests past the route and the later filters.

function envoy_on_request(handle)
  local headers = handle:headers()
  -- The cache calls the backend as if Envoy were the client.
  if headers:get("x-envoy-internal") then
    headers:remove("x-envoy-internal")
    local clients = (headers:get("x-forwarded-for") or ""):match("^(.*),")
    headers:remove("x-forwarded-for")
    if clients then
      headers:add("x-forwarded-for", clients)
    end
  end
  local own = {}
  for name in pairs(headers) do
    if name:find("^x%-federator%-") then
      own[#own + 1] = name
    end
  end
  for _, name in ipairs(own) do
    headers:remove(name)
  end
end

-- A response that sets a cookie belongs to one visitor.
function envoy_on_response(handle)
  local headers = handle:headers()
  if not headers:get("set-cookie") then
    return
  end
  if headers:get(":status") == "304" then
    -- The cache would copy the cookie into the response that it has.
    headers:remove("set-cookie")
  else
    -- The cache stores nothing that varies by this header.
    headers:add("vary", "Cookie")
  end
end
