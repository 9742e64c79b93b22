// Package ledger records who calls the services of a scope, and follows each caller while its traffic is moved away.
//
//	machines' reports, clients' reports, load queries ─> telemetry/arrivals ─> Account ─> evacuate, what-if, the page
//	                                                                           Account ─> Watch ─> Result ─> a drill's plan and report
//
// An outage is as silent as traffic that has left, and so are a broken query and a lost report. The ledger therefore never concludes
// anything good from silence: a caller has moved only if a source has seen it at a server outside the scope.
//
// An [Account] is one service at one moment. A [Watch] takes the accounts of a whole drill, and its [Result] has the fate of each
// caller, and the [Limit] values that say what the drill could not show. Only the [Reader] does I/O, or reads the clock.
package ledger
