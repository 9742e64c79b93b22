kubernetes:
  enabled: true
advertise:
  siblings: NAME.federator-peers:7443
listen:
  peer: ":7443"
  gossip: ":7946"
  dns: [":8053"]
  http: ":7480"
  socket: /run/federator/federator.sock
log:
  format: json
