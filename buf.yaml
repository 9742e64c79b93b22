version: v2
modules:
  - path: internal/api/proto
lint:
  use:
    - STANDARD
  except:
    # Services are named for the noun they serve (Enrollment, Operator), and
    # several methods share a message where they mean the same thing.
    - SERVICE_SUFFIX
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
breaking:
  use:
    - WIRE
