package verdict

import (
	"math"
	"time"
)

// Stage is how far a replica has gone in response to the silence of a region that it sends traffic to.
type Stage uint8

// The less an action costs, the sooner it is taken. The last one, the verdict, is that of [Rules.Judge].
const (
	// Calm means that the region has answered recently.
	Calm Stage = iota
	// Doubt delays the DNS answers that name the region, and probes its endpoints.
	Doubt
	// Detour sends the traffic to the next locality. It is recorded nowhere, and ends with the first sign of life, unless
	// the path flaps.
	Detour
)

const (
	// Beat is the interval between the heartbeats to a watched region.
	Beat = 50 * time.Millisecond
	// A doubt begins when a reply is doubtSlack later than the worst recent one, but not before minDoubt.
	minDoubt   = 80 * time.Millisecond
	doubtSlack = 25 * time.Millisecond
	// A detour begins after patienceFactor times the worst recent silence, but not before minPatience. Do not lower that: nothing
	// can be learned before a path's first burst of loss, and the queries that wait meanwhile do not fail.
	minPatience    = 1200 * time.Millisecond
	patienceFactor = 8
	// maxWorst limits the worst silence, so that a detour begins no later than a verdict. The worst halves in each halfLife.
	maxWorst = 425 * time.Millisecond
	halfLife = time.Minute
	// vouchLasts is how long other evidence than a heartbeat's reply keeps a region calm. It is renewed from renewVouch on.
	vouchLasts = time.Second
	renewVouch = vouchLasts / 2
	// handOver is the silence after which a verdict is overdue. A doubt ends then, and a detour does not.
	handOver = 5 * time.Second
	// A silence of minOutage is more than loss or jitter, and earns the path no patience. If it has also used up half of the
	// patience, it is an outage. A path flaps from its flapLimit'th outage, until it has had none for steadyAfter.
	// Rarer outages cost fewer calls than a lasting detour is worth, because each has its own doubt.
	minOutage   = minPatience / 2
	flapLimit   = 3
	steadyAfter = 15 * time.Second
)

// path is what the silences that have ended by themselves show about the way to a region.
type path struct {
	// worst is the longest recent gap. A path with loss or jitter gets more patience.
	worst time.Duration
	// outages counts those since the path was last steady, and sinceOutage is the age of the latest.
	outages     int
	sinceOutage time.Duration
}

// Watch follows the silence of one region. It counts only the time in which this process runs. The zero value is ready to use.
type Watch struct {
	path
	// silence is the time since the last evidence.
	silence time.Duration
	// replied is false until the first reply, whose delay is the region's distance and not a gap.
	replied bool
	// vouched is true if the last evidence was not a reply. Then the replicas are probably lost, but not the workloads.
	vouched bool
	// suspected and refused are set by [Watch.Suspect] and [Watch.Refuse], until the next evidence.
	suspected, refused bool
}

// Restart begins to watch again after a time without frequent heartbeats. It keeps what is known about the path.
func (w *Watch) Restart(idle time.Duration) {
	w.forget(idle)
	*w = Watch{path: w.path}
}

// Advance lets running time pass.
func (w *Watch) Advance(d time.Duration) {
	w.silence += d
	w.forget(d)
}

func (w *Watch) forget(d time.Duration) {
	w.worst = time.Duration(float64(w.worst) * math.Exp2(-d.Seconds()/halfLife.Seconds()))
	w.sinceOutage += d
	if w.sinceOutage >= steadyAfter {
		w.outages = 0
	}
}

// Silence returns the running time since the last evidence.
func (w *Watch) Silence() time.Duration { return w.silence }

// Reply notes the reply to a heartbeat.
func (w *Watch) Reply() {
	w.learn(w.silence)
	*w = Watch{path: w.path, replied: true}
}

// Vouch notes that an endpoint has accepted a connection, or that another replica has heard the region. age is how long ago the
// connection was begun, or the region heard. It reports whether that counts. Evidence from the first moments of a silence does not,
// because it may have left the region before the fault.
func (w *Watch) Vouch(age time.Duration) bool {
	if !w.NeedsProbes() || w.silence-age < minDoubt-doubtSlack && !w.suspected {
		return false
	}
	w.learn(w.silence - age - Beat) // so the first probe of a doubt teaches nothing
	*w = Watch{silence: age, path: w.path, replied: w.replied, vouched: true}
	return true
}

func (w *Watch) learn(gap time.Duration) {
	switch {
	case !w.replied, w.vouched, w.silence >= patienceFactor*maxWorst: // the verdict deals with long outages
	case w.silence >= max(minOutage, patienceFactor*w.worst/2) && !w.refused:
		w.outages++
		w.sinceOutage = 0
	case gap < minOutage:
		w.worst = max(w.worst, min(gap, maxWorst))
	}
}

// Suspect begins a doubt at once, as when the replication stream breaks.
func (w *Watch) Suspect() { w.suspected = !w.vouched }

// Refuse notes that the endpoints in use have all refused a connection since the last evidence. Packet loss cannot cause that.
func (w *Watch) Refuse() { w.refused = true }

// Stage returns the stage. Only a probe that has worked before can prove a loss: behind a firewall, a paused replica looks the same.
func (w *Watch) Stage(hasProvenProbe bool) Stage {
	switch {
	case hasProvenProbe && (w.IsFlapping() || w.isLate() && (w.refused || w.silence >= w.detourFrom())):
		return Detour
	case w.InDoubt():
		return Doubt
	}
	return Calm
}

func (w *Watch) isLate() bool { return w.suspected || w.silence >= w.doubtFrom() }

// InDoubt reports whether an answer that names the region is worth delaying. That continues into a detour.
func (w *Watch) InDoubt() bool { return w.isLate() && !w.IsOverdue() }

// IsOverdue reports whether the silence has lasted longer than a verdict usually takes.
func (w *Watch) IsOverdue() bool { return w.silence >= handOver }

// IsFlapping reports whether the path keeps failing.
func (w *Watch) IsFlapping() bool { return w.outages >= flapLimit }

// UntilDetour returns how much more silence begins a detour.
func (w *Watch) UntilDetour() time.Duration { return w.detourFrom() - w.silence }

// NeedsProbes reports whether the endpoints should be probed now.
func (w *Watch) NeedsProbes() bool { return w.suspected || w.silence >= w.probesFrom() }

// UntilChange returns how much more silence changes the result of Stage or NeedsProbes, or at most limit.
func (w *Watch) UntilChange(limit time.Duration) time.Duration {
	for _, from := range []time.Duration{w.probesFrom(), w.doubtFrom(), w.detourFrom()} {
		if from > w.silence {
			limit = min(limit, from-w.silence)
		}
	}
	return limit
}

func (w *Watch) probesFrom() time.Duration {
	if w.vouched {
		return renewVouch
	}
	return w.doubtFrom()
}

func (w *Watch) doubtFrom() time.Duration {
	if w.vouched || !w.replied {
		return vouchLasts
	}
	return max(minDoubt, w.worst+doubtSlack)
}

// detourFrom allows more time while only probes answer, because they are fewer than heartbeats and teach nothing about the path.
func (w *Watch) detourFrom() time.Duration {
	patience := max(minPatience, patienceFactor*w.worst)
	if w.vouched || !w.replied {
		return min(vouchLasts+patience, patienceFactor*maxWorst)
	}
	return patience
}
