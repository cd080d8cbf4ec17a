package engine

import (
	"errors"
	"fmt"

	"github.com/raft/raft/raftlog"
)

// If err says that data in the log are damaged, ExplainLoss adds advice on what to do. `who` is the
// word for the owner of the data: "member" or "host".
func ExplainLoss(who string, err error) error {
	if !errors.Is(err, raftlog.ErrDamaged) {
		return err
	}
	return fmt.Errorf("replica: this %s has lost data and must be replaced: %w. If no majority is left, keep all "+
		"data directories, and use Recover on a member whose data is intact. If no member has intact data, "+
		"restore a backup into a new cluster; or, to lose less: %s", who, err, salvage)
}
