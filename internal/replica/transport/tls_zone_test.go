package transport

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCertificateNeedsNoZone(t *testing.T) {
	for address, want := range map[string]string{"[fe80::7%eth0]:7000": "fe80::7", "[fe80::7]:7000": "fe80::7", "a%b:7000": "a%b"} {
		assert.Equal(t, want, hostOf(address))
		assert.Equal(t, want, nameOf(address))
	}
}
