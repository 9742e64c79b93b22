package capture

import (
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/federator/federator/internal/sidecar"
)

func TestAHalfClosedCallOutlastsTheKernelsTimeout(t *testing.T) {
	t.Parallel()
	pod, _ := connectedNamespaces(t)
	must(t, Install(Config{Namespace: pod.path()}))
	must(t, pod.do(func() error {
		return os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait", []byte("1"), 0)
	}))
	accept := pod.listenAsSidecar(port(sidecar.OutboundPort))
	program, err := caller{in: pod, user: 1000}.dial("192.0.2.2:80")
	must(t, err)
	defer program.Close()
	envoy, err := accept(time.Minute)
	must(t, err)
	must(t, program.(*net.TCPConn).CloseWrite())
	time.Sleep(1500 * time.Millisecond)
	fmt.Fprint(envoy, "late")
	must(t, program.SetDeadline(time.Now().Add(10*time.Second)))
	_, err = io.ReadFull(program, make([]byte, len("late")))
	must(t, err)
}
