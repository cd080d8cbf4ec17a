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
		{Cluster{Leader: "a", Term: 2, Voters: 5}.Summary(), "Member a leads in term 2; the cluster tolerates 2 failures"},
		{Cluster{Leader: "a", Term: 2, Voters: 1}.Summary(), "Member a leads in term 2; the cluster tolerates no failure"},
		{Cluster{Leader: "a", Term: 2, Voters: 5, Silent: []string{"b"}}.Summary(), "Member b does not answer; member a leads in term 2; the cluster tolerates 1 further failure"},
	} {
		assert.Equal(t, test[1], test[0])
	}
}
