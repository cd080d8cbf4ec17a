package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDeleteNearFront(t *testing.T) {
	all := []askedReads{{at: 1}, {at: 2}, {at: 3}, {at: 4}, {at: 5}, {at: 6}}
	for j := range len(all) + 1 {
		for i := range j {
			assert.Equal(t, slices.Delete(slices.Clone(all), i, j), deleteNearFront(slices.Clone(all), i, j))
		}
	}
	assert.Same(t, &all[2], &deleteNearFront(all, 1, 2)[1], "the later requests stay in place")
}
