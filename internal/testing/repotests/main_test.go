package repotests

import (
	"fmt"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if _, err := os.Stat(root + "/raftsql/go.mod"); os.IsNotExist(err) {
		fmt.Println("skipped: these tests need the whole repository, and the module cache has only one module")
		return
	}
	m.Run()
}
