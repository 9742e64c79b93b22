package replica

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/rollout"
)

// This file draws the plan of one seed of TestEmergencies as data, and plays it.

// emergencyPlan is all that a seed decides.
type emergencyPlan struct {
	Regions []simLayout
	Steps   []emergencyStep
}

// emergencyStep names an action. Node and Other select running replicas, and Choice one of the action's variants. Each counts
// modulo what is available at the time, so a step stays valid if others are removed.
type emergencyStep struct {
	Action              string
	Node, Other, Choice int `json:",omitempty"`
	// Millis is the pause after the step.
	Millis int `json:",omitempty"`
}

// emergency is a step that is being played.
type emergency struct {
	*simFederation
	emergencyStep
	n, other *simNode
}

type actionClass int

const (
	scripted actionClass = iota // only where drawPlan names it
	fault
	everyday
	emergencyCommand
)

type emergencyAction struct {
	name   string
	class  actionClass
	weight int
	do     func(e emergency)
}

// drawPlan returns a past, a few commands, a first fault, and then ten steps: 20 % faults, 40 % everyday commands and 40 %
// emergency commands. Each seed leaves out a third of the kinds of faults and emergencies, so that the others meet more often.
func drawPlan(seed uint64) (plan emergencyPlan) {
	random := rand.New(rand.NewPCG(seed, 0))
	if seed%4 == 3 {
		return drawDisaster(random)
	}
	plan.Regions = slices.Repeat([]simLayout{{1, 1}}, choose(random.Int(), 2, 2, 3, 3, 3, 3, 3, 5))
	large := simLayout{Replicas: 3, Clusters: 1 + random.IntN(3)}
	hasLarge := random.IntN(2) == 0
	if hasLarge {
		plan.Regions[random.IntN(len(plan.Regions))] = large
	}
	enabled := map[actionClass][]string{fault: {"split"}, emergencyCommand: {"restore"}}
	for _, a := range emergencyActions() {
		if a.class == everyday || random.IntN(3) > 0 {
			enabled[a.class] = append(enabled[a.class], slices.Repeat([]string{a.name}, a.weight)...)
		}
	}
	add := func(action string, millis int) {
		plan.Steps = append(plan.Steps, emergencyStep{action, random.IntN(60), random.IntN(60), random.IntN(60), millis})
	}
	draw := func(class actionClass, millis int) { add(choose(random.Int(), enabled[class]...), millis) }

	// The backups and copies have objects that every replica knows to be deleted.
	add("apply", 0)
	add("create admin", 0)
	add("start maintenance", 1500)
	add("save all", 0)
	add(choose(random.Int(), "delete", "stop maintenance"), 0)
	add("delete admin", int(untilSettled.Milliseconds()))
	for _, action := range []string{"add machine", "add machine", "hold failback", "start rollout", "start drill"} {
		if random.IntN(2) == 0 {
			add(action, 0)
		}
	}
	for range 3 {
		draw(everyday, 0)
	}
	if random.IntN(5) == 0 { // a handover is refused during most faults
		add("handover", random.IntN(3000))
	}
	const untilDetected = 5000
	switch {
	case seed%12 == 0: // a large cluster multiplies the cost of a seed
		add("add grid", 0)
		add(choose(random.Int(), "lose zone", "lose zone", "hide grid"), 0)
	case seed%20 == 10: // random steps hardly ever lead there
		add("overrule abort", 0)
	case hasLarge && large.Clusters > 1 && random.IntN(2) == 0:
		add("lose cluster", untilDetected)
	case random.IntN(5) < 2: // a takeover and the deletion of a region are refused unless a region is cut off
		add("cut off", untilDetected)
	default:
		draw(fault, untilDetected)
	}
	add("require progress", 0)
	for range 10 {
		draw(choose(random.Int(), fault, everyday, everyday, emergencyCommand, emergencyCommand), random.IntN(2000))
	}
	// In some seeds, the faults last long enough for timeouts to expire.
	switch draw := random.IntN(100); {
	case draw == 0:
		add("require progress", 11*60_000) // longer than every timer of replication, gossip and Raft
	case draw < 15:
		add("require progress", 40_000) // longer than the timers of gossip
	default:
		add("require progress", 0)
	}
	return plan
}

// drawDisaster returns a backup of every region, one or two changes that the backups lack, and then a permanent loss, a restore, or both.
func drawDisaster(random *rand.Rand) (plan emergencyPlan) {
	plan.Regions = slices.Repeat([]simLayout{{1, 1}}, choose(random.Int(), 1, 2, 2, 2, 3, 3))
	add := func(millis int, actions ...string) {
		plan.Steps = append(plan.Steps, emergencyStep{choose(random.Int(), actions...), random.IntN(60), random.IntN(60), random.IntN(60), millis})
	}
	changes := []string{"handover", "handover", "force takeover", "rotate CA", "rotate CA", "rotate gossip key", "join", "retire region"}
	losses := []string{"lose region"}
	if random.IntN(3) == 0 {
		plan.Regions[random.IntN(len(plan.Regions))].Replicas = 3
		changes = append(changes, "revoke", "revoke")
		losses = append(losses, "lose replica", "lose quorum")
	}
	add(1500, "apply")
	add(0, "keep backups")
	add(0, "save all")
	if random.IntN(2) == 0 {
		add(35_000, changes...)
	}
	add(choose(random.Int(), 0, 35_000, 35_000), changes...) // a rotation takes half a minute
	disaster := choose(random.Int(), "loss", "restore", "both", "both")
	if disaster != "restore" {
		add(5000, losses...)
	}
	if disaster != "loss" {
		add(0, "restore", "restore authority")
	}
	return plan
}

// choose returns one of the values. Repeating a value makes it more likely.
func choose[T any](choice int, from ...T) T { return from[choice%len(from)] }

func (f *simFederation) play(steps []emergencyStep) {
	f.ledger.mayOverrule = true
	actions := emergencyActions()
	for _, step := range steps {
		i := slices.IndexFunc(actions, func(a emergencyAction) bool { return a.name == step.Action })
		if i < 0 {
			f.t.Fatalf("there is no action %q", step.Action)
		}
		running := f.running() // never empty, because no fault stops the last replica
		actions[i].do(emergency{f, step, choose(step.Node, running...), choose(step.Other, running...)})
		f.wait(time.Duration(step.Millis) * time.Millisecond)
	}
}

// preferring returns a running replica with a property, or else any.
func (e emergency) preferring(has func(*simNode) bool) *simNode {
	if nodes := slices.DeleteFunc(e.running(), func(n *simNode) bool { return !has(n) }); len(nodes) > 0 {
		return choose(e.Other, nodes...)
	}
	return e.other
}

// atAuthority prefers a replica that believes its region to be the authority region.
func (e emergency) atAuthority() *simNode {
	return e.preferring(func(n *simNode) bool { return n.authority.IsOurs() })
}

func (e emergency) inSharedRegion() *simNode {
	return e.preferring(func(n *simNode) bool { return len(n.home.clusters) > 1 })
}

func (e emergency) inLargeRegion() *simNode {
	return e.preferring(func(n *simNode) bool { return len(n.home.nodes) > 1 })
}

func (e emergency) loss() packetLoss {
	return choose(e.Choice, allPackets, allPackets, allPackets, onlyTCP, onlyUDP, largePackets)
}

func (e emergency) service() string { return choose(e.Choice, "shop/a", "shop/a", "shop/b") }

// overruleAbort cuts off a region, which aborts a rollout that the others finish without it.
func (e emergency) overruleAbort() {
	e.startRollout(e.n)
	e.wait(2 * time.Second)
	e.split(allPackets, e.n.home.number)
	e.wait(10 * time.Second)
	e.commandRollouts(e.n, rollout.Command{Verb: rollout.Abort})
	elsewhere := e.preferring(func(n *simNode) bool { return n.home != e.n.home })
	e.commandRollouts(elsewhere, rollout.Command{Verb: rollout.Promote, Full: true, Without: elsewhere.unreachable()})
	e.wait(10 * time.Second)
}

// promoteRollout skips all steps, and in half of the cases also the regions that do not answer.
func (e emergency) promoteRollout() {
	e.commandRollouts(e.n, rollout.Command{Verb: rollout.Promote, Full: true, Without: choose(e.Choice, nil, e.n.unreachable())})
}

// emergencyActions ignores the errors of commands, because a replica may refuse any command during a fault.
func emergencyActions() []emergencyAction {
	return []emergencyAction{
		{"require progress", scripted, 0, func(e emergency) { e.requireProgress() }},
		{"cut off", scripted, 0, func(e emergency) { e.split(allPackets, e.n.home.number) }},
		{"overrule abort", scripted, 0, func(e emergency) { e.overruleAbort() }},
		{"add grid", scripted, 0, func(e emergency) { e.addGrid(e.n, choose(e.Choice, 200, 300, 400, 400, 1000)) }},
		{"lose zone", scripted, 0, func(e emergency) { e.loseZone(choose(e.Choice, "a", "b", "c"), e.Other) }},
		{"hide grid", scripted, 0, func(e emergency) { e.hideGrid(e.Choice%2 == 0) }},
		{"keep backups", scripted, 0, func(e emergency) { e.ledger.keepsBackups = true }},
		{"force takeover", scripted, 0, func(e emergency) { _ = e.takeOverWith(e.n, true) }},
		{"lose region", scripted, 0, func(e emergency) { e.loseRegion(e.n.home) }},
		{"lose replica", scripted, 0, func(e emergency) { e.loseReplicas(e.inLargeRegion().home, 1) }},
		{"lose quorum", scripted, 0, func(e emergency) { e.loseReplicas(e.inLargeRegion().home, 2) }},
		{"restore authority", scripted, 0, func(e emergency) { e.restore(e.atAuthority().home, e.Choice%2 == 0) }},
		{"retire region", scripted, 0, func(e emergency) {
			e.loseRegion(e.n.home)
			e.wait(5 * time.Second)
			e.awaitAgreement()
		}},
		{"save all", scripted, 0, func(e emergency) {
			for _, region := range e.regions {
				e.takeBackup(region.nodes[0])
				e.takeDiskCopy(region.nodes[0])
			}
		}},

		{"split", fault, 3, func(e emergency) { e.split(e.loss(), e.n.home.number) }},
		{"split two", fault, 1, func(e emergency) { e.split(e.loss(), e.n.home.number, e.other.home.number) }},
		{"cut", fault, 2, func(e emergency) {
			if e.n.home != e.other.home {
				e.cut(e.loss(), e.n.home.number, e.other.home.number)
				if e.Choice/6%2 == 0 {
					e.cut(e.loss(), e.other.home.number, e.n.home.number)
				}
			}
		}},
		{"isolate", fault, 1, func(e emergency) { e.isolate(e.loss(), e.n, e.Other%2 == 0) }},
		{"crash", fault, 1, func(e emergency) {
			if len(e.running()) > 1 {
				e.crash(e.n)
			}
		}},
		{"restart", fault, 1, func(e emergency) { e.restart(e.n) }},
		{"hang disk", fault, 1, func(e emergency) { e.hangDisk(cmp.Or(e.n.home.leader(), e.n)) }},
		{"slow disk", fault, 1, func(e emergency) { e.slowDisk(e.n, choose(e.Choice, 100*time.Millisecond, 700*time.Millisecond)) }},
		{"set clock", fault, 2, func(e emergency) { e.setClock(e.n, time.Duration(choose(e.Choice, -8, -2, 2, 8))*time.Minute) }},
		{"put back", fault, 1, func(e emergency) { e.putBackDiskCopy(e.n.home) }},
		{"stop machine", fault, 2, func(e emergency) { e.stopMachine(e.Other, e.Choice%2 == 0) }},
		{"lose cluster", fault, 2, func(e emergency) { e.loseCluster(e.inSharedRegion(), e.Choice%2) }},

		{"apply", everyday, 4, func(e emergency) { _ = e.applyPolicy(e.n, e.service()) }},
		{"delete", everyday, 2, func(e emergency) { _ = e.deletePolicy(e.n, e.service()) }},
		{"hold failback", everyday, 1, func(e emergency) {
			_ = e.put(e.n, catalog.ObjectKey{Kind: catalog.KindPolicy, Name: webService.String()}, catalog.Policy{
				Failback: &catalog.Failback{After: new(catalog.Duration(10 * time.Second))},
				Capacity: &catalog.Capacity{
					RequestsPerEndpoint: uint32(100 + e.ledger.commands), UnreportedDemand: map[string]uint32{e.other.home.name: 700},
				},
			})
		}},
		{"evacuate", everyday, 1, func(e emergency) { _ = e.evacuate(e.n, "r2") }},
		{"stop evacuation", everyday, 1, func(e emergency) { _ = e.stopEvacuation(e.n, "r2") }},
		{"create admin", everyday, 1, func(e emergency) { _ = e.createAdmin(e.n) }},
		{"delete admin", everyday, 1, func(e emergency) { _ = e.deleteAdmin(e.n) }},
		{"start maintenance", everyday, 1, func(e emergency) { _ = e.startMaintenance(e.n, time.Hour) }},
		{"stop maintenance", everyday, 1, func(e emergency) { _ = e.stopMaintenance(e.n) }},
		{"start drill", everyday, 2, func(e emergency) { e.startDrill(e.n, e.other.home) }},
		{"stop drill", everyday, 1, func(e emergency) { e.stopDrill(e.n) }},
		{"start rollout", everyday, 1, func(e emergency) { e.startRollout(e.n) }},
		{"promote rollout", everyday, 2, func(e emergency) { e.promoteRollout() }},
		{"abort rollout", everyday, 1, func(e emergency) { e.commandRollouts(e.n, rollout.Command{Verb: rollout.Abort}) }},
		{"dispute rollout", everyday, 2, func(e emergency) {
			e.promoteRollout()
			e.wait(time.Duration(e.Choice) * 5 * time.Millisecond)
			e.commandRollouts(e.other, rollout.Command{Verb: rollout.Abort})
		}},
		{"add machine", everyday, 1, func(e emergency) { e.addMachine(e.n) }},
		{"add service", everyday, 2, func(e emergency) { _ = e.addService(e.n) }},
		{"fail endpoint", everyday, 3, func(e emergency) { e.failEndpoint(e.n.home) }},

		{"takeover", emergencyCommand, 6, func(e emergency) {
			e.reachIf(tookOver, e.takeOver(e.preferring(func(n *simNode) bool { return slices.Contains(n.unreachable(), n.members.Authority()) })))
		}},
		{"handover", emergencyCommand, 3, func(e emergency) { _ = e.handOver(e.atAuthority(), e.n.home) }},
		{"delete region", emergencyCommand, 4, func(e emergency) {
			authority := e.atAuthority()
			lost := e.preferring(func(n *simNode) bool { return slices.Contains(authority.unreachable(), n.home.name) })
			e.reachIf(regionDeleted, e.deleteRegion(authority, lost.home))
		}},
		{"retire cluster", emergencyCommand, 2, func(e emergency) { e.retireCluster(e.inSharedRegion()) }},
		{"rotate gossip key", emergencyCommand, 2, func(e emergency) { _ = e.rotateGossipKey(e.atAuthority()) }},
		{"rotate CA", emergencyCommand, 2, func(e emergency) { _ = e.rotateCA(e.atAuthority(), choose(e.Choice, e.n.home.name, "")) }},
		{"revoke", emergencyCommand, 1, func(e emergency) { _ = e.revoke(e.n) }},
		{"join", emergencyCommand, 2, func(e emergency) { e.reachIf(regionJoined, e.joinRegion(e.n)) }},
		{"restore", emergencyCommand, 1, func(e emergency) { e.restore(e.n.home, e.Choice%3 != 0) }},
		{"recover", emergencyCommand, 1, func(e emergency) { e.recoverRegion(e.n) }},
		{"resume snapshot", emergencyCommand, 1, func(e emergency) {
			if saved := e.n.home.diskCopy; saved != nil && saved.of.Replica != nil {
				saved.of.resumes = true
				e.putBackDiskCopy(e.n.home)
				saved.of.resumes = false
			}
		}},
		{"save", emergencyCommand, 1, func(e emergency) {
			e.takeBackup(e.n)
			e.takeDiskCopy(e.n)
		}},
	}
}
