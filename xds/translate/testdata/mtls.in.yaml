# The service requires mTLS.
stored:
  - {kind: mtls, name: shop/checkout, spec: {}}
