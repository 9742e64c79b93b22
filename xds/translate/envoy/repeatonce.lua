-- Runs before an attempt to send an idempotent request; see repeatonce.go.
function envoy_on_request(handle)
  local values = handle:headers():get("x-federator-attempt")
  local bytes, received, region, home, address, endpoint = string.match(values, "^(%d+),(%d+),(.-),(.-),(.-),(.*)$")
  handle:headers():remove("x-federator-attempt")
  if region == "" or region == "-" then region = home end
  local metadata = handle:streamInfo():dynamicMetadata()
  local sent = metadata:get("federator.sent") or {}
  local first = sent.region or home
  if bytes == "0" then
    metadata:set("federator.sent", "region", region)
  elseif region == first and bytes == (sent.bytes or bytes) then
    metadata:set("federator.sent", "bytes", bytes)
    metadata:set("federator.sent", "endpoint", endpoint)
    metadata:set("federator.sent", "address", address)
  else
    metadata:set("federator.answer", "at", sent.endpoint or first .. "/")
    metadata:set("federator.answer", "address", sent.address or "unknown")
    -- Envoy has forgotten why the attempts failed; see ir.GotNothing. The reset of an HTTP/2 stream has 13 bytes.
    local answer = received == "0" and "nothing" or received % 13 == 0 and "reset" or "invalid"
    local version = handle:streamInfo():protocol() == "HTTP/2" and "HTTP/2" or "HTTP/1.1"
    metadata:set("federator.answer", "mark", answer .. "-" .. version)
    handle:respond({[":status"] = "503", ["content-type"] = "text/plain"}, "the server gave no valid response")
  end
end
