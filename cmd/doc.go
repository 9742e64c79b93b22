// Package cmd is the folder of the programs. federator is the command line and the agent, with one package for each group of
// commands. A command parses its arguments, calls one function and prints the result.
//
// federator-pkcs11 signs with a key in an HSM. It is a module of its own, because it needs a C compiler.
package cmd
