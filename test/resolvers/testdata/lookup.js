// The protocol is that of lookup.c.
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const [id, name] = line.split(" ");
  require("dns").lookup(name, { all: true }, (error, found) => console.log(id, error ? "" : found.map((a) => a.address).join(" ")));
});
