package program

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/raft/raft/rafttest/internal/rule"
)

// Faults is rafttest.ProgramFaults.
type Faults uint

// The optional faults.
const (
	DiskErrors Faults = 1 << iota
	FatalSyncs
	SilentConnections
	FlippedBits

	AllFaults = DiskErrors | FatalSyncs | SilentConnections | FlippedBits
)

func (f Faults) String() string {
	var names []string
	for i, name := range []string{"DiskErrors", "FatalSyncs", "SilentConnections", "FlippedBits"} {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " | ")
}

// An episode makes one kind of trouble. It begins with a healthy cluster, and must not rely on another episode.
type episode struct {
	// name stands in Config.Only, which users copy into their tests. So it must not change.
	name    string
	perform func(*run)
	// needs is the optional fault to which the episode belongs, or 0.
	needs Faults
}

// episodes are the faults of a run, which performs them in a random order.
var episodes = []episode{
	{"crashAll", (*run).crashAll, 0},
	{"crashVoter", (*run).crashVoter, 0},
	{"orphanProposals", (*run).orphanProposals, 0},
	{"interruptWrites", (*run).interruptWrites, 0},
	{"interruptRealWrites", (*run).interruptRealWrites, 0},
	{"interruptCompaction", (*run).interruptCompaction, 0},
	{"deposeLeader", (*run).deposeLeader, 0},
	{"deposeLeaderAgain", (*run).deposeLeader, 0},
	{"slowDown", (*run).slowDown, 0},
	{"breakConnections", (*run).breakConnections, 0},
	{"splitWrites", (*run).splitWrites, 0},
	{"mixFaults", (*run).mixFaults, 0},
	{"loseMinority", (*run).loseMinority, 0},
	{"installSnapshot", (*run).installSnapshot, 0},
	{"interruptSnapshots", (*run).interruptSnapshots, 0},
	{"compactWhileLagging", (*run).compactWhileLagging, 0},
	{"replaceMember", (*run).replaceMember, 0},
	{"silenceLeader", (*run).silenceLeader, SilentConnections},
	{"silenceMember", (*run).silenceMember, SilentConnections},
	{"silenceSnapshot", (*run).silenceSnapshot, SilentConnections},
	{"failWrites", surveying(DiskErrors, (*survey).failWrites), DiskErrors},
	{"failVotes", surveying(DiskErrors, (*survey).failVotes), DiskErrors},
	{"failSnapshots", surveying(DiskErrors, (*survey).failSnapshots), DiskErrors},
	{"failStarts", surveying(DiskErrors, (*survey).failStarts), DiskErrors},
	{"fillDisk", surveying(DiskErrors, (*survey).fillDisk), DiskErrors},
	{"dieInWrites", surveying(FatalSyncs, (*survey).failWrites), FatalSyncs},
	{"dieInVotes", surveying(FatalSyncs, (*survey).failVotes), FatalSyncs},
	{"dieInSnapshots", surveying(FatalSyncs, (*survey).failSnapshots), FatalSyncs},
	{"dieInStarts", surveying(FatalSyncs, (*survey).failStarts), FatalSyncs},
	{"flipBits", (*run).flipBits, FlippedBits},
}

// plan is what a run does after its start.
type plan struct {
	// interruptsBootstrap comes before all episodes.
	interruptsBootstrap bool
	// probesSyncs cuts the power after acknowledgements that may lack a sync, in any episode.
	probesSyncs bool
	// order has indexes of episodes.
	order []int
	// quiet leaves out the clients that call in the background. The episodes still make their own calls.
	quiet bool
}

// The words of Config.Only besides the names of episodes.
const (
	bootstrapWord = "interruptBootstrap"
	probesWord    = "probeSyncs"
	quietWord     = "quiet"
	noneWord      = "none"
)

// episodesWith returns the indexes of the default episodes, and of those of some optional faults.
func episodesWith(faults Faults) (indexes []int) {
	for i, e := range episodes {
		if e.needs&^faults == 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// wholePlan interrupts the bootstrap only for odd seeds, so that the first run of a wrong setup fails without any fault.
func (r *run) wholePlan() plan {
	p := plan{interruptsBootstrap: r.Seed%2 == 1, probesSyncs: true, order: episodesWith(r.ExtraFaults)}
	r.rand.Shuffle(len(p.order), func(i, j int) { p.order[i], p.order[j] = p.order[j], p.order[i] })
	return p
}

// String returns a value for Config.Only.
func (p plan) String() string {
	var words []string
	if p.interruptsBootstrap {
		words = append(words, bootstrapWord)
	}
	if p.probesSyncs {
		words = append(words, probesWord)
	}
	for _, i := range p.order {
		words = append(words, episodes[i].name)
	}
	if len(words) == 0 {
		return noneWord
	}
	if p.quiet {
		words = append(words, quietWord)
	}
	return strings.Join(words, " ")
}

// parsePlan also accepts commas, quotes and any case.
func parsePlan(text string, faults Faults) (p plan, err error) {
	words := strings.FieldsFunc(text, func(c rune) bool { return unicode.IsSpace(c) || unicode.IsPunct(c) || c == '`' })
	if len(words) == 0 {
		return p, fmt.Errorf("%q names no episode; leave it empty to run all", text)
	}
	for _, word := range words {
		i := slices.IndexFunc(episodes, func(e episode) bool { return strings.EqualFold(e.name, word) })
		switch {
		case strings.EqualFold(word, bootstrapWord):
			p.interruptsBootstrap = true
		case strings.EqualFold(word, probesWord):
			p.probesSyncs = true
		case strings.EqualFold(word, quietWord):
			p.quiet = true
		case strings.EqualFold(word, noneWord):
		case i < 0:
			return p, fmt.Errorf("there is no episode %q; copy the value from a failure, or choose from: %s", word, plan{order: episodesWith(faults)})
		case episodes[i].needs&^faults != 0:
			return p, fmt.Errorf("the episode %s needs %v in Program.ExtraFaults", episodes[i].name, episodes[i].needs)
		default:
			p.order = append(p.order, i)
		}
	}
	return p, nil
}

// CheckOnly returns an error if Config.Only is set, but cannot be performed.
func (cfg Config) CheckOnly() error {
	if cfg.Only == "" {
		return nil
	}
	_, err := parsePlan(cfg.Only, cfg.ExtraFaults)
	return err
}

func (r *run) choosePlan() plan {
	if r.Only == "" {
		return r.wholePlan()
	}
	p, err := parsePlan(r.Only, r.ExtraFaults)
	if err != nil {
		r.fail(rule.Setup.Findingf("Program.Only: %v", err))
	}
	return p
}
