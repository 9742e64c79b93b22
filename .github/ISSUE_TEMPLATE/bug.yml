name: Bug report
description: federator does not do what its manual says.
body:
  - type: markdown
    attributes:
      value: |
        Do not report a vulnerability here: follow SECURITY.md. Do not paste keys, tokens or backups.
        docs/operate/troubleshoot.md lists the usual causes by symptom.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: The commands and objects. Say whether it also happens in `federator dev`.
    validations:
      required: true
  - type: textarea
    id: check
    attributes:
      label: Output of federator version and federator check
      description: On Kubernetes, pass `--context` to `check`.
      render: text
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      description: The provider, network plugin and version of Kubernetes, or the Linux distribution. The version of Envoy or gRPC.
