package certs

import (
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// aclFor returns the ACL of "setfacl -m u:65534:r", for a file whose group has these permissions.
func aclFor(group uint16) []byte {
	const owner, user, mask, others, noID = 1, 2, 0x10, 0x20, 1<<32 - 1
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range []struct {
		tag, permissions uint16
		id               uint32
	}{{owner, 6, noID}, {user, 4, 65534}, {aclOwningGroup, group, noID}, {mask, 4, noID}, {others, 0, noID}} {
		acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(acl, e.tag), e.permissions), e.id)
	}
	return acl
}

func aclOf(path string) []byte {
	acl := make([]byte, maxACLBytes)
	if size, err := syscall.Getxattr(path, aclAttribute, acl); err == nil {
		return acl[:size]
	}
	return nil
}

func setACL(t *testing.T, path, attribute string, acl []byte) {
	err := syscall.Setxattr(path, attribute, acl, 0)
	if err == syscall.ENOTSUP {
		t.Skip("the file system has no ACLs")
	}
	require.NoError(t, err)
}

func TestRenewedKeyHasTheSameReaders(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		ofKey, ofDir, wantACL []byte
		mode, wantMode        fs.FileMode
	}{
		{name: "a user", ofKey: aclFor(0), mode: 0o640, wantACL: aclFor(0), wantMode: 0o640},
		{name: "a user and the group", ofKey: aclFor(4), mode: 0o640, wantACL: aclFor(4), wantMode: 0o640},
		{name: "a mask that allows nothing", ofKey: aclFor(4), mode: 0o600, wantMode: 0o600},
		{name: "all", ofKey: aclFor(4), mode: 0o644, wantMode: 0o600},
		{name: "the group", mode: 0o640, wantMode: 0o640},
		{name: "the group, in a directory with a default ACL", ofDir: aclFor(0), mode: 0o640, wantMode: 0o640},
	} {
		t.Run(tt.name, func(t *testing.T) {
			key := filepath.Join(t.TempDir(), "tls.key")
			require.NoError(t, write(key, []byte("old"), 0o600))
			if tt.ofKey != nil {
				setACL(t, key, aclAttribute, tt.ofKey)
			}
			if tt.ofDir != nil {
				setACL(t, filepath.Dir(key), "system.posix_acl_default", tt.ofDir)
			}
			require.NoError(t, os.Chmod(key, tt.mode))

			require.NoError(t, write(key, []byte("new"), 0o600))
			info, err := os.Stat(key)
			require.NoError(t, err)
			assert.Equal(t, tt.wantMode, info.Mode())
			assert.Equal(t, tt.wantACL, aclOf(key))
		})
	}
}

func TestACLGivesNothingToAnotherGroup(t *testing.T) {
	old := filepath.Join(t.TempDir(), "tls.key")
	require.NoError(t, write(old, nil, 0o600))
	setACL(t, old, aclAttribute, aclFor(4))
	f, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	defer f.Close()
	found, err := copyACL(f, old, false)
	require.NoError(t, err)
	assert.True(t, found)
	assert.Equal(t, aclFor(0), aclOf(f.Name()))
}
