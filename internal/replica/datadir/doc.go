// Package datadir keeps the records that a data directory holds beside its log and its snapshots.
//
//	identity.go, losses.go     whose directory it is, and whether it may be used
//	auditor.go                 how much the other hosts have synced, which exposes an older copy
//	placement.go, removed.go   which groups run here, and which were removed
//	marks.go                   which states are corrupt, or are being repaired
//	compared*.go               when states were compared, and with what result
//	dropped.go                 which commands a recovery has dropped
//
// docs/operate/deploy.md lists the files.
package datadir
