// A module of its own, because PKCS #11 takes cgo and federator is static.
module github.com/federator/federator/cmd/federator-pkcs11

go 1.27.0

require github.com/miekg/pkcs11 v1.1.2
