package main

import (
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestHostsElectOtherLeaders(t *testing.T) {
	status, out, _ := program(t, "hosts", "-hosts", "8", "-groups", "100", "-near", "3")
	assert.Equal(t, exitPass, status)
	assert.Regexp(t, `^8 hosts, 100 groups of 3 members: a host has members of 37 groups and shares them with up to 6 other hosts
a host with idle groups sends up to \d+ packets of messages a tick
host 1 stopped, which led \d+ groups: all had another leader after \S+
`, out)
	took, err := time.ParseDuration(regexp.MustCompile(`after (\S+)`).FindStringSubmatch(out)[1])
	assert.NoError(t, err)
	assert.InDelta(t, 30, float64(took/(50*time.Millisecond)), 15, "Config.Quiesce promises 15 to 45 ticks")
}

func TestHostsRefusesInvalidFlags(t *testing.T) {
	for _, args := range [][]string{{"-hosts", "3"}, {"-groups", "0"}, {"-near", "1"}} {
		status, _, errs := program(t, append([]string{"hosts"}, args...)...)
		assert.Equal(t, exitUsage, status)
		assert.Contains(t, errs, args[0]+" must be")
	}
}

func TestHostsPlaceGroupsNearby(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		on := place(random, 10, 3)
		assert.NotEqual(t, on[0], on[1])
		assert.NotEqual(t, on[0], on[2])
		assert.NotEqual(t, on[1], on[2])
		for _, other := range on[1:] {
			distance := (other + 10 - on[0]) % 10
			assert.LessOrEqual(t, distance, uint64(3))
		}
	}
}
