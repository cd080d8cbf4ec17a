package kvstore

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPrefixEndsByBytes(t *testing.T) {
	for prefix, want := range map[string]string{"ka": "kb", "ka\xff\xff": "kb", "ka\x80": "ka\x81", "ka\ufffd": "ka\ufffe"} {
		assert.Equal(t, want, string(prefixEnd([]byte(prefix))), "%q", prefix)
	}
}
