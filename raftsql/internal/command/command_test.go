package command

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSumOfARequestKeepsItsStoredForm(t *testing.T) {
	r := Request{Name: "add", Input: []byte("note"), Key: "is left out"}
	assert.Equal(t, "34b16d83630a36a2903194eabc524cef17877067c1eb10ec77de89b99370b239", fmt.Sprintf("%x", r.Sum()))
}
