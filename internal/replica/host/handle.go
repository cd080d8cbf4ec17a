package host

// Handle is embedded in a replica.Member. So package layer reaches the Member behind that, and users see no method for it.
type Handle struct{ hosted *Member }

// Handle returns the handle of this member.
func (m *Member) Handle() Handle { return Handle{m} }

func (h Handle) unwrap() *Member { return h.hosted }

// MemberOf returns the member of a value that embeds its Handle.
func MemberOf(owner interface{ unwrap() *Member }) *Member { return owner.unwrap() }

// Host returns the host of this member.
func (m *Member) Host() *Host { return m.host }
