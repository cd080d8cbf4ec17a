package memfs

// isBusy reports whether the rules of Windows apply, and keep a node from being renamed or removed.
func (s *FS) isBusy(n *node) bool { return s.Windows && n != nil && n.isOpen() }

// checkOpening returns the error of OpenFault.
func (s *FS) checkOpening(name string) error {
	if s.OpenFault == nil {
		return nil
	}
	return pathError("open", name, s.OpenFault(name))
}
