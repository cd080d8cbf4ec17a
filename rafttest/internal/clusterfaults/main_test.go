package clusterfaults

import (
	"testing"

	"github.com/raft/raft/internal/replica/engine"
)

func TestMain(m *testing.M) {
	engine.CheckAll.Store(true)
	m.Run()
}
