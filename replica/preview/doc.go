// Package preview says which of the recent calls a change of mTLS, access or egress policies would refuse.
//
//	apply, delete ──> Previewer.Review ──> every replica of every region ──> the merged list, or a refusal without --force
//	                                        └─ its reports of calls, judged before and after the writes
//
// Each replica judges for itself, because only its region knows the names of its callers, and only its cluster knows the
// Services that are not exported. The verdicts are those of packages serverport and egress, from which the Envoys are
// configured. The replicas are asked, and plaintext callers are found, by the survey of package strictmtls.
package preview
