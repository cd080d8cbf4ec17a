//go:build !unix

package measure

import "time"

// ProcessorTime returns 0, because it is unknown on this system.
func ProcessorTime() time.Duration { return 0 }
