# Half of the local endpoints fail, so the other region gets a share.
unhealthy: [10.1.0.12]
