package member

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// Dir returns the data directory of a member. The argument data may be that directory itself, or
// its parent. In the parent, each member's directory is named after its id, for example data/1.
func Dir(data string, id uint64) string {
	name := strconv.FormatUint(id, 10)
	below := filepath.Join(data, name)
	abs, err := filepath.Abs(data)
	switch {
	case holdsMember(below):
		return below
	case holdsMember(data), err == nil && filepath.Base(abs) == name:
		return data
	}
	return below
}

// holdsMember reports whether the directory has the identity or database of a member.
func holdsMember(dir string) bool {
	for _, name := range []string{identityFile, databaseDir} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return true
		}
	}
	return false
}

// OnlyDir returns the data directory of the only member in dir: dir itself, or a subdirectory. It
// returns an error if there is no member, or more than one.
func OnlyDir(dir string) (string, error) {
	if holdsMember(dir) {
		return dir, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var found []string
	for _, entry := range entries {
		if below := filepath.Join(dir, entry.Name()); holdsMember(below) {
			found = append(found, below)
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("directory %s holds no data of a member: file %s is missing", dir, identityFile)
	case 1:
		return found[0], nil
	}
	return "", usagef("%s holds the data of several members: choose one of %v", dir, found)
}
