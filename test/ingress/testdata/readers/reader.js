// Answers with how the URL class reads the request. Like a servlet container, it drops the parameters of each segment.
// Arguments: address, port.
const [address, port] = process.argv.slice(2);
require("node:http").createServer((request, response) => {
  try {
    const url = new URL(request.url.replace(/^[^?]*/, (path) => path.replace(/;[^/]*/g, "")), "http://" + request.headers.host);
    response.writeHead(200, {
      "X-Host": url.hostname.replace(/\.$/, ""),
      "X-Path": Buffer.from(decodeURIComponent(url.pathname)).toString("latin1"),
      "X-Action": url.searchParams.getAll("action").pop() ?? "",
      "X-User": request.headers["x-verified-user"] ?? "",
      "X-Client": request.headers["x-forwarded-for"] ?? "",
    });
  } catch {
    response.writeHead(400);
  }
  response.end();
}).listen(port, address);
