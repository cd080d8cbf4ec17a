package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Member 2 restores, and its disk gets a fault after the first piece. Member 3 then has a command.
func TestRestoreGivesWayOnceForTheDiskOfItsMember(t *testing.T) {
	for name, tt := range map[string]struct {
		fault    string
		steps    int
		restored bool
	}{
		"the disk hangs":        {"stuck-disk 0 0 1000000", 450, false},
		"the disk hangs for 8s": {"stuck-disk 0 0 800", 1600, true},
		"each write takes 5s":   {"slow-disk 0 500 1000000", 9000, true},
		"the disk hangs for 2s": {"stuck-disk 0 0 200", 450, true},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := parsePlan(fmt.Sprintf(`seed 2, 3 members, snapshots after 2000 bytes, without healing
100 lead 1 1 0
200 %s aimed restore 2 0 subject none
200 restore 2 10000 1000000
250 do 3 1 1000000
%d read 1 0 0`, tt.fault, 200+tt.steps))
			require.NoError(t, err)
			r := newSumTest(t).newRun(p)
			var served, restored bool
			require.Nil(t, r.guarded(func() {
				r.play()
				clients := r.groups[0].truth.clients
				restored, served = clients[0].over && clients[0].err == nil, clients[1].over && clients[1].err == nil
			}))
			assert.True(t, served, "the command")
			assert.Equal(t, tt.restored, restored, "the restore")
		})
	}
}
