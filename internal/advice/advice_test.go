package advice

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPhrases(t *testing.T) {
	for _, test := range [][2]string{
		{Count(1, "group"), "1 group"}, {Count(1_002_003, "group"), "1,002,003 groups"},
		{Size(0), "0 bytes"}, {Size(1540), "1.5 kB"}, {Size(45_600_000), "46 MB"}, {Size(2e15), "2000 TB"},
		{Named("host", []string{"a", "b", "c"}), "hosts a, b, and c"},
		{Cluster{Leader: "a", Term: 2, Voters: 5}.Summary(), "Member a leads in term 2; 2 members may fail"},
		{Cluster{Leader: "a", Term: 2, Voters: 1}.Summary(), "Member a leads in term 2; no member may fail"},
		{Cluster{Leader: "a", Term: 2, Voters: 5, Silent: []string{"b"}}.Summary(), "Member a leads in term 2, 1 of 5 voters does not answer; 1 other member may fail"},
	} {
		assert.Equal(t, test[1], test[0])
	}
}
