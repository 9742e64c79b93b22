# A server without policies.
identity: shop/checkout
listeners: ["server/10.1.0.11:8080"]
proxy: {listen: "", services: [], serve: {"10.1.0.11:8080": "127.0.0.1:3000"}}
