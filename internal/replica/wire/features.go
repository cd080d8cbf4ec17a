package wire

import (
	"errors"
	"slices"

	"github.com/raft/raft/internal/phrase"
)

// A host runs together with hosts of version 0.3 (commit 127d18f5) and later, and refuses older ones.

// baseFeatures are the features of commit 127d18f5. Each host must name all of them. That commit uses
// them only with hosts that do.
var baseFeatures = []string{"cluster-id", "applied", "non-voter", "order", "state", "status"}

func namesBase(names []string) bool {
	return !slices.ContainsFunc(baseFeatures, func(name string) bool { return !slices.Contains(names, name) })
}

const tooOldText = "runs a version older than 0.3, which is not supported: upgrade it through 0.3 first, " +
	"or stop all members and start all with this version"

// ErrTooOld: the host that has answered a greeting lacks one of the features that all hosts need.
var ErrTooOld = errors.New("the other member " + tooOldText)

// IsTooOld reports whether an answer shows that its host lacks one of the features that all hosts need.
func (a *Answer) IsTooOld() bool {
	if len(a.Features) > 0 {
		return !namesBase(a.Features)
	}
	// All versions leave the features out of some answers. These are the ones in which only commit 8806283 does.
	return a.Refused == "" && a.Snapshot == nil || a.OtherDir || phrase.OtherID.Begins(a.Refused)
}

// Features is a set of abilities that are newer than baseFeatures. A host uses a feature with another
// host only if both name it in their greetings. Unknown names are ignored.
type Features uint8

const (
	// FeatureReport: the host reads a FrameReport, and does not take different bytes for different states.
	FeatureReport Features = 1 << iota
	// FeatureConverge: as a leader, the host reads the number in a FrameAddMe, and takes that frame from a member that has moved.
	FeatureConverge

	// FeatureHealth: the host sends and reads FrameHealth and FrameMissing.
	FeatureHealth
	// FeaturePermits: the host sets raft.Config.FollowerCommit.
	FeaturePermits
	// FeatureReturn: the host knows that a removed member may be added again.
	FeatureReturn
	// FeatureMend: the host answers a FrameAskState.
	FeatureMend
	// FeatureHurry: the host reads a FrameHurry.
	FeatureHurry
	// FeatureTrips: the host sends and reads FrameProbe, FrameEcho and FrameTrip.
	FeatureTrips
	// AllFeatures are those of this version.
	AllFeatures = FeatureReport | FeatureConverge | FeatureHealth | FeaturePermits | FeatureReturn | FeatureMend | FeatureHurry | FeatureTrips
)

// featureNames are the names of the features, in the order of their bits.
var featureNames = []string{"report", "converge", "health", "permits", "return", "mend", "hurry", "trips"}

// Has reports whether f includes a feature.
func (f Features) Has(other Features) bool { return f&other != 0 }

// Names returns what a greeting names: baseFeatures, and the features in f.
func (f Features) Names() []string {
	names := slices.Clone(baseFeatures)
	for bit, name := range featureNames {
		if f.Has(1 << bit) {
			names = append(names, name)
		}
	}
	return names
}

// shared returns those of the features that have one of these names.
func (f Features) shared(names []string) (both Features) {
	for bit, name := range featureNames {
		if slices.Contains(names, name) {
			both |= 1 << bit
		}
	}
	return f & both
}
