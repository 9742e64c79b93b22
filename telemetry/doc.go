// Package telemetry is the folder of the code that collects what clients report and do. Package signals adds the reports up, and
// judges them.
//
// From xDS clients come load reports (lrs, endpointload), Envoy's statistics (envoystats) and samples of live requests (tap,
// taprelay). Of a plain client, a replica sees only its DNS lookups (lookups). Packages callgraph, endpointhistory and checkerrors
// remember who calls whom, and why endpoints failed.
package telemetry
