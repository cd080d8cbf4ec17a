// Package advice tells an operator how near a cluster is to losing its majority, and what to do about it.
package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Cluster is what the advice depends on. Members appear under the names that the operator knows.
type Cluster struct {
	// Leader is empty if there is none.
	Leader string
	Term   uint64
	Voters int
	// Silent are the voters that do not answer. Full are those that answer, but have no room for values.
	Silent, Full []string
	// Older are the Silent voters that have ended on an older copy of their directory.
	Older []string
	// Recovered are the Silent voters whose directories have become a cluster of their own.
	Recovered []string
	// Unfit are the voters that answer, but cannot help with any command.
	Unfit []string
	// AtMost, if set, limits Spare. The lists show neither broken links nor a change of the members.
	AtMost *int
	// Because says why the cluster tolerates no failure, if the lists do not. It begins with ", because".
	Because string
	// Electing says that the lack of a Leader is that of a usual election.
	Electing bool
	// Troubled are all members with any trouble, non-voters included.
	Troubled []string
}

// Needed returns the size of a majority.
func (c Cluster) Needed() int { return c.Voters/2 + 1 }

// Working returns the number of voters that answer.
func (c Cluster) Working() int { return c.Voters - len(c.Silent) }

// Spare returns how many more voters may fail. It is negative if too many have failed already.
func (c Cluster) Spare() int {
	spare := c.Working() - len(c.Full) - len(c.Unfit) - c.Needed()
	if c.AtMost != nil {
		return min(spare, *c.AtMost)
	}
	return spare
}

// Summary says in one line which members are in trouble, who leads, and how many more failures the cluster tolerates.
func (c Cluster) Summary() string {
	parts := Troubles("member", c.Silent, c.Unfit, slices.Concat(c.Full, c.Troubled))
	outlook := "the cluster " + Tolerates(c.Spare(), len(c.Silent)+len(c.Full)+len(c.Unfit) > 0) + c.Because
	switch {
	case c.Electing:
		return Line(append(parts, "a leader is being elected"))
	case c.Leader == "":
		return Line(slices.Insert(parts, 0, "no leader"))
	case c.Spare() < 0 && len(c.Full) == 0:
		outlook = "commands are refused, are delayed, or get no response"
	case c.Spare() < 0:
		outlook = "writes that add data are refused"
	}
	return Line(append(parts, fmt.Sprintf("member %s leads in term %d", c.Leader, c.Term), outlook))
}

// Troubles describes the members or hosts that are silent, unfit, or have a lesser trouble.
func Troubles(noun string, silent, unfit, others []string) (parts []string) {
	say := func(names []string, one, several string) {
		if len(names) == 1 {
			parts = append(parts, Named(noun, names)+one)
		} else if len(names) > 1 {
			parts = append(parts, Named(noun, names)+several)
		}
	}
	say(silent, " does not answer", " do not answer")
	say(unfit, " is unhealthy", " are unhealthy")
	if len(parts) == 0 { // otherwise these may only suffer from the former
		say(others, " needs attention", " need attention")
	}
	return parts
}

// Line joins the parts of a summary.
func Line(parts []string) string {
	line := strings.Join(parts, "; ")
	return strings.ToUpper(line[:1]) + line[1:]
}

// Tolerates says how many members or hosts may fail. With `further`, some have failed already.
func Tolerates(spare int, further bool) string {
	noun := "failure"
	if further {
		noun = "further failure"
	}
	if spare <= 0 {
		return "tolerates no " + noun
	}
	return "tolerates " + Count(spare, noun)
}

// Remedies are the sentences that depend on the program.
type Remedies struct {
	// Replace says what to do if the disk of a silent member is gone, and Recover if those of a majority are.
	Replace, Recover string
}

// Advice says what to do about a lost majority, a missing leader, and silent voters.
func (c Cluster) Advice(r Remedies) (advice []string) {
	switch {
	case c.Working() < c.Needed():
		return []string{fmt.Sprintf("Writes cannot complete: %d of %d voters answer, and %d are needed. %s %s",
			c.Working(), c.Voters, c.Needed(), c.regainMajority(), r.Recover)}
	case c.Electing:
		advice = append(advice, "Commands are waiting for a new leader to be elected. Check again in a moment.")
	case c.Leader == "" && c.Spare() >= 0:
		advice = append(advice, "Writes cannot complete until a leader is elected. That takes a few seconds: if it takes longer, look at the network between the members, and at their logs.")
	case len(c.Silent) > 0:
		advice = append(advice, Restart("member", c.Silent, c.Older, c.Recovered)+" "+r.Replace)
	}
	switch {
	case c.Spare() >= 0:
	case len(c.Unfit) > 0:
		advice = append(advice, fmt.Sprintf("Commands may get no response until the problems of %s are resolved: "+
			"the other voters do not form a majority.", Named("member", c.Unfit)))
	case len(c.Full) == 0:
		advice = append(advice, "The queried member sees no working majority. Check the status on the other members. "+
			"During a membership change, a majority of the previous voters is also needed.")
	default:
		advice = append(advice, fmt.Sprintf("All members refuse writes that add data: the disks of %s are nearly full, "+
			"and the other voters do not form a majority.", Named("member", c.Full)))
	}
	return advice
}

// regainMajority says how the silent voters can come back. A voter may have ended on an older copy without this being known.
func (c Cluster) regainMajority() string {
	if len(c.Older)+len(c.Recovered) > 0 {
		return Restart("member", c.Silent, c.Older, c.Recovered)
	}
	return fmt.Sprintf("Start %s again with the existing data directories. "+
		"Unless a restarted member stops with an error about its data, nothing is lost.", Named("member", c.Silent))
}

// Restart says how silent members or hosts come back. Those in `older` have ended on an older copy of their directory,
// and those in `recovered` would be a second cluster.
func Restart(noun string, silent, older, recovered []string) string {
	var steps []string
	explained := func(name string) bool { return slices.Contains(older, name) || slices.Contains(recovered, name) }
	if down := slices.DeleteFunc(slices.Clone(silent), explained); len(down) > 0 {
		steps = append(steps, fmt.Sprintf("Start %s again.", Named(noun, down)))
	}
	if len(older) > 0 {
		steps = append(steps, fmt.Sprintf("An outdated copy of the data directory caused %s to stop, and cannot be used. "+
			"Put the newer directory back if it still exists. Otherwise keep the copy, "+
			"and proceed as for a lost disk.", Named(noun, older)))
	}
	if len(recovered) > 0 {
		steps = append(steps, fmt.Sprintf("Keep %s stopped: a recovery turned that data directory into a second cluster. "+
			"Keep the directory, and proceed as for a lost disk.", Named(noun, recovered)))
	}
	return strings.Join(steps, " ")
}

// Verify advises a comparison, if members or hosts have ended on an older copy of their directory. Such a member may have
// led in a term that it had forgotten, and left the others with different entries. how is one of the constants below.
func Verify(noun string, older []string, how string) []string {
	if len(older) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("If %s ran from an outdated copy of the data directory before that was noticed, "+
		"the states of the other %ss may differ. %s", Named(noun, older), noun, how)}
}

// A comparison needs a leader, and two members.
const (
	VerifyNow    = "Run “raftctl verify” before you replace or remove any member, and again after the repair."
	VerifyLater  = "Run “raftctl verify” once the cluster has a leader and at least two running members."
	VerifyGroups = "Run “raftctl verify --group N” for each group, once it has a leader and at least two running members."
)

// Named returns a phrase such as "member 1", or "members 1, 2, and 3".
func Named(noun string, names []string) string {
	switch last := len(names) - 1; last {
	case -1:
		return "the " + noun + "s"
	case 0:
		return noun + " " + names[0]
	case 1:
		return noun + "s " + names[0] + " and " + names[1]
	default:
		return noun + "s " + strings.Join(names[:last], ", ") + ", and " + names[last]
	}
}

// Count returns a phrase such as "1 group", or "10,000 groups".
func Count[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return Number(n) + " " + noun + "s"
}

// Number returns the digits of a number that is not negative, in groups of three.
func Number[N int | int64 | uint64](n N) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", Number(n/1000), n%1000)
}

// PlainCount is like Count, without separators: "10000 ticks".
func PlainCount[N int | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Size returns a phrase such as "12 MB", or "1.5 GB".
func Size(bytes uint64) string {
	n := float64(bytes)
	units := []string{"bytes", "kB", "MB", "GB", "TB"}
	for ; n >= 1000 && len(units) > 1; units = units[1:] {
		n /= 1000
	}
	if n < 10 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + units[0]
	}
	return fmt.Sprintf("%.0f %s", n, units[0])
}
