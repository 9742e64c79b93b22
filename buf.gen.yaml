# Generates the packages of internal/api with plugins pinned in tools/go.mod; nothing remote:
#   go tool -modfile=tools/go.mod buf generate
version: v2
clean: false
plugins:
  - local: ["go", "tool", "-modfile=tools/go.mod", "protoc-gen-go"]
    out: .
    opt: module=github.com/federator/federator
  - local: ["go", "tool", "-modfile=tools/go.mod", "protoc-gen-go-grpc"]
    out: .
    opt: module=github.com/federator/federator
