package measure

// Scale is the fraction of the full work to do; 1 is all of it. Tests use a smaller scale.
type Scale float64

// Of returns n times s, but at least 1.
func (s Scale) Of(n int) int { return max(1, int(float64(n)*float64(s))) }

// Batches returns about n times s, as a multiple of size.
func (s Scale) Batches(n, size int) int { return max(1, s.Of(n)/size) * size }
