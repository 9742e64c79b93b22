package operator

import (
	"context"
	"runtime"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	buildversion "github.com/federator/federator/internal/version"
)

// Version returns this replica's build and protocol versions.
func (s *Server) Version(context.Context, *pb.VersionRequest) (*pb.VersionResponse, error) {
	common, inUse := state.Protocol, state.MinProtocol
	s.Raft.Read(func(st *state.State) { common, inUse = st.CommonProtocol(), st.About().Protocol })
	return version(common, inUse), nil
}

// Build returns the string that identifies this program in its replica's record.
func Build() string { return buildversion.Build() }

// ProgramVersion describes the build of this program.
func ProgramVersion() *pb.VersionResponse {
	return &pb.VersionResponse{
		Version:   buildversion.Release,
		Commit:    buildversion.Commit(),
		GoVersion: runtime.Version(),
		Platform:  runtime.GOOS + "/" + runtime.GOARCH,
	}
}

// version describes this program. common is the newest protocol that the region supports, and inUse the newest that it has used.
func version(common, inUse int) *pb.VersionResponse {
	v := ProgramVersion()
	v.MinProtocol, v.MaxProtocol, v.Protocol = state.MinProtocol, state.Protocol, uint32(common)
	v.ProtocolInUse = uint32(inUse)
	return v
}
