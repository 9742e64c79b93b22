// Package world starts federations of real processes for end-to-end tests: replicas, machines, programs under
// "federator run" with and without sidecars, east-west gateways and ingress gateways. A test can then break its world,
// and observe what clients get.
//
// # A first test
//
// A package of such tests has the build tag e2e and this TestMain:
//
//	func TestMain(m *testing.M) { world.Main(m) }
//
// example_test.go has a complete test. It starts like this one:
//
//	w := world.Start(t, world.Region{Name: "west"})
//	w.Machine("west", "server").As("shop/web").Serve("shop/web", 8080, "hello", "--mesh")
//	client := w.Machine("west", "client").AsCaller("shop/frontend").Program("--mesh")
//	w.AwaitAnswer(client.Get(world.URL("shop/web", 8080)), "hello")
//
// Run it as root on Linux with "make e2e SUITE=folder".
//
// # The parts
//
// A [World] has regions, and a region has machines. A [Machine] is a network namespace of package network, with one
// address. Every replica has a machine of its own name, such as "west-0". The world embeds a [fleet.Fleet], which runs the
// replicas and the command line. [Start] describes a whole world at once. For more control, call [New], prepare the
// machines, and then call [World.Federate]. A world of [OnLoopback] has loopback addresses instead of namespaces. It needs
// no root, and has no sidecars and no faults of the network.
//
// A machine runs any command ([Machine.Exec], [Machine.Launch]), a gateway ([Machine.EastWestGateway],
// [Machine.IngressGateway]) or a [Workload], which is an identity with a token. A workload runs a web server, or a
// [Program], which opens sockets for the test. So a test can speak any protocol through a sidecar in plain Go.
// [World.Outside] is a machine beyond the federation, with the name server of all machines.
//
// # Faults and observations
//
//   - [World.Link] adds delay, loss and a bandwidth limit between two machines. [World.Net] cuts and heals whole regions.
//   - [Machine.Container] limits the CPU and the memory of whatever is started in it.
//   - [Machine.PowerOff] ends a machine without a packet to its peers. [Machine.ChangeAddress] moves it.
//   - [World.Capture] tells whether a marker has crossed a link in plaintext.
//   - Package load repeats a call at a steady rate, and records every outcome with its time.
//
// # Rules
//
// A method that returns no error ends the test when it fails, so call it from the test's goroutine. Wait with
// [World.Await] and never by sleeping. Everything ends with the test, and the end of each log is printed if it has failed.
// Several scenarios can share one world through [World.Step] or [World.Parallel].
package world
