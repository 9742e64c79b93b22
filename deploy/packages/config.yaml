# The configuration of the federator agent. To see every setting with its value, run:
#   federator agent --config /etc/federator/config.yaml --print-config
# After a change, run "systemctl reload federator". The log names the settings that need a restart.

dataDir: /var/lib/federator

# The services of this cluster. Use the same file on all of its replicas. The package does not
# create it, because an empty file on a new replica could withdraw the cluster's services.
services: /etc/federator/services.yaml
