package driver

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Otherwise a program that repeats its RELEASE could not end a ruined transaction.
func TestFirstSavepointOutlastsARefusedRelease(t *testing.T) {
	tx := transaction{bySavepoint: true, savepoints: []string{"whole"}}
	release := statement{kind: releases, savepoint: "whole"}
	tx.follow(release)
	assert.True(t, tx.endsWith(release))
}
