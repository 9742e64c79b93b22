package install

import (
	"bufio"
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/connectiontest"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

var codePodsUnreachable = problem.Installation.Declare("pods-unreachable", problem.Error|problem.Warning,
	"Pods cannot reach the other cluster", problem.See("installation.md#the-network-test"))

// podTrafficTimeout limits the whole test, including the time to start its programs in the pods.
const podTrafficTimeout = connectiontest.Timeout + 20*time.Second

// podTraffic holds the errors of the connections between the pods of two clusters. An error is ""
// if the connection succeeded, or if it could not be tried.
type podTraffic struct {
	// outbound is from the joining cluster to the member, and inbound is the other direction.
	outbound, inbound string
}

// testPodTraffic connects the pods of two clusters that would share a network, by their pod addresses. It runs once, and only
// while the first pod of the joining cluster waits for a token, because that pod's peer port is then free.
func (j *Join) testPodTraffic(ctx context.Context, joining, to *Facts) []*pb.Problem {
	first := podList(joining.Pods).first()
	ready := slices.DeleteFunc(slices.Clone(to.Pods), func(p Pod) bool { return !p.Ready || !p.Address.IsValid() })
	sameNetwork := !j.Wanted.changesNetwork(joining) && joining.networkName() == to.networkName()
	firstAwaitsToken := first != nil && first.Running && first.Address.IsValid() && joining.Waits && joining.Secret == nil
	testWanted := j.Report != nil && !j.tested // a caller enables the test by setting Report
	if !testWanted || !sameNetwork || !firstAwaitsToken || len(ready) == 0 {
		return nil
	}
	j.tested = true
	ctx, cancel := context.WithTimeout(ctx, podTrafficTimeout)
	defer cancel()
	var result podTraffic
	var tests sync.WaitGroup
	tests.Go(func() { result.outbound = j.connectToMember(ctx, ready) })
	tests.Go(func() { result.inbound = j.connectToJoining(ctx, ready[0], first.Address) })
	tests.Wait()
	l := &problemList{subject: "context " + joining.Context}
	result.examine(l, joining, to)
	if len(l.problems) == 0 && to.runsIn(joining.Region) {
		j.testRoundTrip(ctx, l, joining, to, ready)
	}
	return l.problems
}

// connectToMember has the joining cluster's first pod connect to a replica of the member. The
// replica's certificate distinguishes it from an unrelated pod with the same address.
func (j *Join) connectToMember(ctx context.Context, replicas []Pod) string {
	agent, err := j.To.Agent(ctx)
	if err != nil {
		return ""
	}
	defer agent.Close()
	trust, err := pb.NewOperatorClient(agent).GetTrust(ctx, &pb.GetTrustRequest{})
	if err != nil {
		return ""
	}
	args := []string{"--trust-domain", trust.GetTrustDomain(), "--region", trust.GetRegion(), "--pin", strings.Join(trust.GetPins(), ",")}
	for _, p := range replicas[:min(len(replicas), 3)] {
		args = append(args, net.JoinHostPort(p.Address.String(), pod.PeerPort))
	}
	return dialFrom(ctx, j.Cluster, firstPod, args...)
}

// connectToJoining has a pod of the member connect to the joining cluster's first pod. That pod
// answers with a random nonce, which an unrelated pod with the same address does not know.
func (j *Join) connectToJoining(ctx context.Context, from Pod, address netip.Addr) string {
	nonce := rand.Text()
	stdin, stop := io.Pipe()
	output, stdout := io.Pipe()
	var listener sync.WaitGroup
	defer listener.Wait() // the listener must free the peer port before the replica joins
	defer stop.Close()
	defer output.Close()
	listener.Go(func() {
		argv := []string{"/federator", connectiontest.Command, "--word", nonce, "--listen", ":" + pod.PeerPort}
		_ = stdout.CloseWithError(j.Cluster.Exec(ctx, firstPod, argv, laptop.Stdio{In: stdin, Out: stdout}))
	})
	if firstLine(output) != connectiontest.Listening {
		return ""
	}
	return dialFrom(ctx, j.To, from.Name, "--word", nonce, net.JoinHostPort(address.String(), pod.PeerPort))
}

// dialFrom runs the test in a pod, and returns why its connection failed. The result is "" if the
// test cannot run, as in the image of an earlier release.
func dialFrom(ctx context.Context, c *laptop.Cluster, name string, args ...string) string {
	if cause, failed := strings.CutPrefix(testFrom(ctx, c, name, args...), connectiontest.Failed); failed {
		return brief.ASCII(cause)
	}
	return ""
}

// testFrom runs a test in a pod, and returns the first line of its output.
func testFrom(ctx context.Context, c *laptop.Cluster, name string, args ...string) string {
	output, stdout := io.Pipe()
	var dialer sync.WaitGroup
	defer dialer.Wait()
	defer output.Close()
	dialer.Go(func() {
		_ = stdout.CloseWithError(c.Exec(ctx, name, append([]string{"/federator", connectiontest.Command}, args...), laptop.Stdio{Out: stdout}))
	})
	return firstLine(output)
}

func firstLine(output io.Reader) string {
	line, _ := bufio.NewReader(io.LimitReader(output, 1<<10)).ReadString('\n') // a failed program prints none
	return strings.TrimSpace(line)
}

// examine reports failed connections. They are only a warning if the joining cluster names no network and the replicas
// do not need the pod addresses, because earlier releases allowed such a join.
func (t podTraffic) examine(l *problemList, joining, to *Facts) {
	var found []string
	if t.outbound != "" {
		found = append(found, "from "+joining.Context+" to "+to.Context+": "+t.outbound)
	}
	if t.inbound != "" {
		found = append(found, "from "+to.Context+" to "+joining.Context+": "+t.inbound)
	}
	if len(found) == 0 {
		return
	}
	host, _, _ := net.SplitHostPort(to.Agent.GetSelf().GetPeerAddress())
	memberAdvertisesPodIP := slices.ContainsFunc(to.Pods, func(p Pod) bool { return p.Address.String() == host })
	cannotJoin := t.outbound != "" && memberAdvertisesPodIP // the join itself would use the address that failed
	action := separateNetworks(joining, to)
	sharesRegion := to.runsIn(joining.Region)
	if sharesRegion {
		action = "a region has one network, so " + ownRegion(joining, to, " --network NAME")
	}
	if cannotJoin || sharesRegion || joining.Network != "" {
		action += "\nif only a firewall blocks the test, open TCP port " + pod.PeerPort + " between the pods, or pass --skip-network-check"
		l.note(severe, codePodsUnreachable, "pods that can connect to each other, because both clusters would be in the network "+
			to.networkName(), strings.Join(found, "; "), action)
		return
	}
	action += "\nthis join continues, and a region cannot change its network afterwards: first run " + joining.at().Federator("unlink", "--from "+to.Context+" --uninstall")
	l.note(warning, codePodsUnreachable, "pods that can connect to each other, because both clusters are in the network "+to.networkName(),
		strings.Join(found, "; "), action)
}

// separateNetworks is the remedy for clusters whose pods cannot reach each other.
func separateNetworks(joining, to *Facts) string {
	steps := "put " + joining.Context + " into a network of its own, so that workloads connect through gateways:"
	if !to.gateway.installed && len(to.Agent.GetTopology().GetGateways()) == 0 {
		steps += "\n  " + to.addGatewayCommand(to.networkName())
	}
	return steps + "\n  " + joining.at().ViaChart("network=NAME", joining.at().Federator("join", "--to "+to.Context+" --install --network NAME"))
}
