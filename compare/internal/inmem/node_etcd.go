package inmem

import etcd "go.etcd.io/raft/v3"

func startEtcdNodes(g *nodes) error {
	peers := []etcd.Peer{{ID: 1}, {ID: 2}, {ID: 3}}
	var all [3]etcd.Node
	var disks [3]*etcd.MemoryStorage
	for i, p := range peers {
		disks[i] = etcd.NewMemoryStorage()
		all[i] = etcd.StartNode(etcdConfig(p.ID, disks[i], options{}), peers)
		g.members[i] = all[i]
	}
	for i, disk := range disks {
		g.loops.Go(func() error { return driveEtcd(g, all[:], i, disk) })
	}
	return nil
}

// driveEtcd handles the Readys of member i.
func driveEtcd(g *nodes, all []etcd.Node, i int, disk *etcd.MemoryStorage) error {
	for {
		var rd etcd.Ready
		select {
		case rd = <-all[i].Ready():
		case <-g.ctx.Done():
			return nil
		}
		if i == 0 && rd.SoftState != nil && rd.RaftState == etcd.StateLeader {
			g.led()
		}
		if err := saveEtcd(disk, rd); err != nil {
			return err
		}
		for _, m := range rd.Messages {
			// Ignore errors: Raft tolerates lost messages, and a failed receiver reports its own error.
			_ = all[m.GetTo()-1].Step(g.ctx, m)
		}
		for _, e := range rd.CommittedEntries {
			if err := applyEtcd(all[i], e, func(data []byte) { g.applied(i, data) }); err != nil {
				return err
			}
		}
		all[i].Advance()
	}
}
