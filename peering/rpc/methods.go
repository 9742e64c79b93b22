package rpc

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/acmepb"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/authoritypb"
	"github.com/federator/federator/internal/api/checkerrorspb"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/api/defaultcheckpb"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/keysetspb"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/api/outsidepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/internal/api/presencepb"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/api/publicdnspb"
	"github.com/federator/federator/internal/api/ratelimitpb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/api/rolloutpb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/api/settingspb"
	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/api/writespb"
)

// need is the kind of caller that a method requires: one of the constants below, or an operator's role.
type need string

const (
	anonymous need = "stranger" // a client without a certificate, on the protocol fed-enroll
	sibling   need = "sibling"  // a replica of the same region
	replica   need = "replica"  // a replica of the trust domain
	viewer         = need(catalog.RoleViewer)
	operator       = need(catalog.RoleOperator)
	admin          = need(catalog.RoleAdmin)
)

// IsOperatorRead reports whether a method is one of the Operator service that only reads.
func IsOperatorRead(method string) bool { return methods[method] == viewer }

// StaleHeader is a response header of read-only methods. It says why the replica's answer may be incomplete or out of date. It
// is absent if the replica is up to date, or runs an older release.
const StaleHeader = "federator-stale-bin"

// methods lists every method of every service. Unlisted methods cannot be called, and a test
// checks that the list is complete.
var methods = map[string]need{
	pb.Enrollment_Hello_FullMethodName:        anonymous,
	pb.Enrollment_Enroll_FullMethodName:       anonymous,
	pb.Enrollment_Renew_FullMethodName:        anonymous,
	pb.Enrollment_Report_FullMethodName:       anonymous,
	pb.Enrollment_IssueSVID_FullMethodName:    anonymous,
	pb.Enrollment_MachineSVID_FullMethodName:  anonymous,
	pb.Enrollment_FetchJWT_FullMethodName:     anonymous,
	pb.Enrollment_FetchBundles_FullMethodName: anonymous,

	writespb.Writes_ListEdited_FullMethodName: replica,

	authoritypb.Handover_Collect_FullMethodName: replica,

	pb.Siblings_Propose_FullMethodName:      sibling,
	pb.Siblings_ReadIndex_FullMethodName:    sibling,
	pb.Siblings_Prove_FullMethodName:        sibling,
	pb.Siblings_Sign_FullMethodName:         sibling,
	pb.Siblings_SignWorkload_FullMethodName: sibling,
	pb.Siblings_SignJWT_FullMethodName:      sibling,
	pb.Siblings_Announce_FullMethodName:     sibling,
	pb.Siblings_Acknowledge_FullMethodName:  sibling,
	pb.Siblings_Samples_FullMethodName:      sibling,
	pb.Siblings_XDSStatus_FullMethodName:    sibling,
	pb.Siblings_XDSConfig_FullMethodName:    sibling,
	pb.Siblings_Check_FullMethodName:        sibling,

	pb.Federation_RegisterRegion_FullMethodName:  replica,
	pb.Federation_NextEpoch_FullMethodName:       replica,
	pb.Federation_ClaimCluster_FullMethodName:    replica,
	pb.Federation_RemoveRegion_FullMethodName:    replica,
	pb.Federation_VoteOnRemoval_FullMethodName:   replica,
	pb.Federation_Revoke_FullMethodName:          replica,
	pb.Federation_Report_FullMethodName:          replica,
	pb.Federation_ForwardCAChange_FullMethodName: replica,
	pb.Federation_AdmitReplica_FullMethodName:    replica,
	pb.Federation_CheckAdmission_FullMethodName:  replica,
	pb.Federation_GetKeyring_FullMethodName:      replica,
	pb.Federation_GetDirectory_FullMethodName:    replica,

	pb.Replication_Watch_FullMethodName: replica,

	loadpb.LoadExchange_Reports_FullMethodName: sibling,
	loadpb.LoadExchange_Summary_FullMethodName: replica,
	loadpb.Load_Top_FullMethodName:             viewer,
	loadpb.Load_History_FullMethodName:         viewer,

	loadpb.EndpointLoad_List_FullMethodName:    viewer,
	loadpb.EndpointLoad_Collect_FullMethodName: replica,

	lookupspb.Lookups_List_FullMethodName:    viewer,
	lookupspb.Lookups_Collect_FullMethodName: replica,

	arrivalspb.Arrivals_List_FullMethodName:     viewer,
	arrivalspb.Arrivals_Collect_FullMethodName:  replica,
	nodespb.Nodes_Follow_FullMethodName:         sibling, // it is not served on the peer port
	nodespb.Keepers_Try_FullMethodName:          replica,
	nodespb.Keepers_ListNodes_FullMethodName:    sibling,
	nodespb.Keepers_ListDeadPods_FullMethodName: replica,

	connprobepb.Connections_Probe_FullMethodName: operator, // a viewer must not make replicas open connections
	connprobepb.Connections_Try_FullMethodName:   replica,

	settingspb.Settings_Get_FullMethodName:        replica,
	settingspb.Settings_Forwarding_FullMethodName: viewer,

	checkerrorspb.CheckErrors_List_FullMethodName: replica,

	defaultcheckpb.DefaultCheck_Repeat_FullMethodName: sibling,

	demandpb.Demand_GetMeasured_FullMethodName:  sibling,
	demandpb.Demand_GetPublished_FullMethodName: replica,
	demandpb.Demand_GetCopy_FullMethodName:      replica,

	regionpb.Leadership_Transfer_FullMethodName:   operator,
	regionpb.Clusters_Delete_FullMethodName:       admin,
	regionpb.Leadership_HandOver_FullMethodName:   sibling,
	regionpb.Recovery_GetRecipient_FullMethodName: viewer,
	regionpb.Recovery_SealKeys_FullMethodName:     sibling,
	regionpb.Recovery_Locate_FullMethodName:       admin,
	regionpb.Recovery_DescribeLoss_FullMethodName: viewer,
	regionpb.Copies_ListRegistered_FullMethodName: replica,
	regionpb.Copies_ListApplied_FullMethodName:    replica,

	evacuationpb.Evacuations_List_FullMethodName:         viewer,
	evacuationpb.Evacuations_Plan_FullMethodName:         viewer,
	evacuationpb.Evacuations_FindWeakened_FullMethodName: operator,
	evacuationpb.Evacuations_Start_FullMethodName:        operator,
	evacuationpb.Evacuations_Stop_FullMethodName:         operator,
	primarypb.Primaries_List_FullMethodName:              viewer,
	primarypb.Primaries_Promote_FullMethodName:           operator,
	primarypb.Primaries_AwaitTerm_FullMethodName:         replica,
	primarypb.Primaries_GetConfirmation_FullMethodName:   sibling,
	evacuationpb.Failback_ListHolds_FullMethodName:       viewer,
	evacuationpb.Failback_Release_FullMethodName:         operator,

	tappb.Tap_Watch_FullMethodName: operator,
	tappb.Tap_Relay_FullMethodName: replica,

	presencepb.Presence_Find_FullMethodName: sibling,

	ratelimitpb.Counters_Charge_FullMethodName: sibling,

	keysetspb.Failures_Share_FullMethodName: sibling,
	keysetspb.Fetches_Report_FullMethodName: sibling, // only the xDS port serves it, to gateways

	plaintextpb.Plaintext_Survey_FullMethodName:      replica,
	plaintextpb.Plaintext_ListCallers_FullMethodName: sibling,
	routespb.Routes_ExplainCall_FullMethodName:       viewer,
	routespb.Routes_ExplainURL_FullMethodName:        viewer,

	publicdnspb.PublicDNS_ListEnvoys_FullMethodName: sibling,

	acmepb.Keys_Create_FullMethodName:      admin,
	acmepb.Keys_Delete_FullMethodName:      admin,
	acmepb.Keys_List_FullMethodName:        viewer,
	acmepb.Challenges_Await_FullMethodName: replica,

	livepb.Live_WatchOverview_FullMethodName:    viewer,
	livepb.Live_WatchServices_FullMethodName:    viewer,
	livepb.Live_WatchService_FullMethodName:     viewer,
	livepb.Live_WatchOperations_FullMethodName:  viewer,
	livepb.Live_WatchHealth_FullMethodName:      viewer,
	livepb.Live_WatchProblems_FullMethodName:    viewer,
	livepb.Live_WatchAudit_FullMethodName:       viewer,
	livepb.Live_WatchIngress_FullMethodName:     viewer,
	livepb.Live_WatchCoverage_FullMethodName:    viewer,
	livepb.Live_WatchExternal_FullMethodName:    viewer,
	livepb.Live_WatchMaintenance_FullMethodName: viewer,

	rolloutpb.Rollouts_Plan_FullMethodName:    viewer,
	rolloutpb.Rollouts_Get_FullMethodName:     viewer,
	rolloutpb.Rollouts_List_FullMethodName:    viewer,
	rolloutpb.Rollouts_Start_FullMethodName:   operator,
	rolloutpb.Rollouts_Command_FullMethodName: operator,
	routespb.Routes_Explain_FullMethodName:    viewer,

	supportpb.Support_GetConfig_FullMethodName:  operator,
	supportpb.Support_GetMetrics_FullMethodName: viewer,
	supportpb.Support_GetProfile_FullMethodName: operator,

	kindspb.Previews_Judge_FullMethodName:           replica,
	kindspb.Previews_JudgeInClusters_FullMethodName: replica,

	whatifpb.WhatIf_Analyze_FullMethodName:      viewer,
	whatifpb.CallGraph_ListCalls_FullMethodName: replica,
	whatifpb.Voters_ListVoters_FullMethodName:   replica,

	outsidepb.Polls_ListPolls_FullMethodName: replica,

	// Apply and Delete also require the role that each kind declares.
	kindspb.Objects_List_FullMethodName:          viewer,
	kindspb.Objects_History_FullMethodName:       viewer,
	kindspb.Objects_ListDeletions_FullMethodName: viewer,
	kindspb.Objects_Undelete_FullMethodName:      operator,
	kindspb.Objects_Apply_FullMethodName:         operator,
	kindspb.Objects_ApplyAndPrune_FullMethodName: operator,
	kindspb.Objects_Delete_FullMethodName:        operator,

	kindspb.Objects_ApplyInClusters_FullMethodName:  operator,
	kindspb.Objects_DeleteInClusters_FullMethodName: operator,

	pb.Operator_Version_FullMethodName:           viewer,
	pb.Operator_Status_FullMethodName:            viewer,
	pb.Operator_Check_FullMethodName:             viewer,
	pb.Operator_Members_FullMethodName:           viewer,
	pb.Operator_Services_FullMethodName:          viewer,
	pb.Operator_Endpoints_FullMethodName:         viewer,
	pb.Operator_Resolve_FullMethodName:           viewer,
	pb.Operator_ListAudit_FullMethodName:         viewer,
	pb.Operator_GetTrust_FullMethodName:          viewer,
	pb.Operator_CheckExport_FullMethodName:       viewer,
	pb.Operator_PlanDrill_FullMethodName:         viewer,
	pb.Operator_ListDrills_FullMethodName:        viewer,
	pb.Operator_GetDrill_FullMethodName:          viewer,
	pb.Operator_ReportDrill_FullMethodName:       viewer,
	pb.Operator_ListGates_FullMethodName:         viewer,
	pb.Operator_ListSchedules_FullMethodName:     viewer,
	pb.Operator_KeyringStatus_FullMethodName:     viewer,
	pb.Operator_CAStatus_FullMethodName:          viewer,
	pb.Operator_ListTokens_FullMethodName:        viewer,
	pb.Operator_ListOperators_FullMethodName:     viewer,
	pb.Operator_GetBundles_FullMethodName:        viewer,
	pb.Operator_ListMachineTokens_FullMethodName: viewer,
	pb.Operator_ListTrustDomains_FullMethodName:  viewer,
	pb.Operator_ListRegionTrust_FullMethodName:   viewer,
	pb.Operator_ListMTLS_FullMethodName:          viewer,
	pb.Operator_ListXDSServers_FullMethodName:    viewer,
	pb.Operator_ListXDSClients_FullMethodName:    viewer,
	pb.Operator_GetXDSConfig_FullMethodName:      viewer,

	pb.Operator_StartDrill_FullMethodName:  operator,
	pb.Operator_StopDrill_FullMethodName:   operator,
	pb.Operator_ExtendDrill_FullMethodName: operator,
	pb.Operator_OpenGate_FullMethodName:    operator, // the gate must also name the caller
	pb.Operator_CloseGate_FullMethodName:   operator,
	pb.Operator_RunSchedule_FullMethodName: operator,

	pb.Operator_CreateToken_FullMethodName:        admin,
	pb.Operator_RevokeToken_FullMethodName:        admin,
	pb.Operator_CreateOperator_FullMethodName:     admin,
	pb.Operator_DeleteOperator_FullMethodName:     admin,
	pb.Operator_Leave_FullMethodName:              admin,
	pb.Operator_RemoveRegion_FullMethodName:       admin,
	pb.Operator_SetRegionTrust_FullMethodName:     admin,
	pb.Operator_Backup_FullMethodName:             admin,
	pb.Operator_RotateKeyring_FullMethodName:      admin,
	pb.Operator_ChangeCA_FullMethodName:           admin,
	pb.Operator_SignSVID_FullMethodName:           admin,
	pb.Operator_CreateMachineToken_FullMethodName: admin,
	pb.Operator_RevokeMachineToken_FullMethodName: admin,
	pb.Operator_PutTrustDomain_FullMethodName:     admin,
	pb.Operator_IssueJWT_FullMethodName:           admin,
	pb.Operator_RequireMTLS_FullMethodName:        admin,
	pb.Operator_DeleteMTLS_FullMethodName:         admin,
}
