package engine

import "github.com/raft/raft"

// settle handles all pending Readys and calls. Then it decides when the group needs its next tick.
func (g *Group) settle() {
	if !g.may(runRaft) {
		return
	}
	if err := g.process(); err != nil {
		g.engine.Remove(g, err)
		return
	}
	g.noteWaitForDisk()
	g.pauseTicks()
}

// process repeats the steps of a write, until package raft has nothing more to do.
func (g *Group) process() error {
	for {
		if err := g.resume(); err != nil {
			return err
		}
		g.propose()
		if err := g.fetches.begin(&g.node); err != nil {
			return err
		}
		if !g.rn.HasReady() {
			if campaigned := g.campaignIfAlone(); !campaigned {
				return g.followUp()
			}
		}
		rd, err := g.rn.Ready()
		if err != nil {
			return err
		}
		if rd.HardState.GetDataLoss() || rd.HardState.GetTwoHistories() {
			return g.markedError()
		}
		if rd.SoftState != nil {
			g.leadChanged(rd.SoftState)
		}
		if err := g.replicate(&rd); err != nil {
			return err
		}
		if err := g.store(&rd); err != nil {
			return err
		}
		if err := g.apply(&rd); err != nil {
			return err
		}
	}
}

// resume goes on with the work that has waited for the disk or the state machine.
func (g *Group) resume() error {
	for {
		if err := g.acknowledge(); err != nil {
			return err
		}
		if err := g.commitDeferred(); err != nil {
			return err
		}
		if installed := g.installGood(); !installed {
			return nil
		}
	}
}

// propose gives package raft the waiting calls, and all else that the next Ready must reflect.
func (g *Group) propose() {
	g.enforceRefusal()
	if why := g.refuseCommands(); why != nil {
		g.calls.refuseSome(why, func(c *Call) bool { return c.Kind == CallCommand })
	}
	if g.may(serveCalls) {
		g.proposeCalls()
		g.reads.ask(g.rn, g.runner)
	}
	g.verifying.askForRound(&g.node, g.may(useState) && g.health.HasReached(g.applying.index))
	if g.usesBudget() {
		g.share.limitApplying(&g.node, g.snapshots.persistent, g.applying.index < g.applying.replayed.last)
	}
	g.notices.permitWatchers(&g.node)
	g.snapshots.commitState(&g.node)
}

// replicate adds the messages to Output.Frames.
func (g *Group) replicate(rd *raft.Ready) error {
	mayOmit := g.notices.advance(g.rn.BasicStatus().Commit)
	for _, m := range rd.Messages {
		if mayOmit && g.onlyCommits(m) {
			g.notices.omitted(g.engine.now)
		} else if err := g.send(m); err != nil {
			return err
		}
	}
	return nil
}

// store adds the entries, the hard state and a received snapshot to Output.Batches.
func (g *Group) store(rd *raft.Ready) error {
	if rd.Snapshot != nil {
		rd.Snapshot = g.repairing.withMembers(&g.snapshots, rd.Snapshot)
	}
	if err := g.writes.save(&g.node, rd, &g.spares, g.isWatched()); err != nil {
		return err
	}
	if g.preview != nil {
		g.preview(rd.Entries)
	}
	g.applying.replayed.appended(rd.Entries)
	g.calls.traceEntries(g.rn, rd.Entries)
	g.snapshots.appended(rd.Entries, g.applying.index)
	return nil
}

// apply adds what is committed to Output.Tasks, unless it must wait: see type deferred.
func (g *Group) apply(rd *raft.Ready) error {
	if rd.Snapshot != nil {
		info, err := g.receivedSnapshot(rd.Snapshot.GetMetadata())
		if err != nil {
			return err
		}
		g.applying.deferSnapshot(rd.Mark, info)
	}
	if len(rd.CommittedEntries) > 0 {
		if err := g.commitAfter(waitsFor(rd), rd.CommittedEntries); err != nil {
			return err
		}
	}
	g.reads.answer(rd.ReadStates, g.runner)
	g.answerOwnChecks(rd.ReadStates)
	return nil
}

// followUp runs after the last Ready. It serves the calls that still wait, then the snapshots, and publishes the outcome.
func (g *Group) followUp() error {
	if g.reads.finish(&g.node) {
		g.published.answersAt(g.applying.index)
	}
	g.spares.endSyncDelay(&g.node, g.writes.writingMark != 0, g.isWatched())
	g.calls.traceCommits(g.rn, g.runner)
	g.calls.sendFence(&g.node)
	g.notices.askForNotice(&g.node)
	g.reportApplied()
	if g.usesBudget() {
		g.publishRationed(g.share.holdBacklog(&g.node))
		if g.share.waits && g.rest.resting { // the frame that began the rest has also committed these entries
			g.wakeAll()
		}
	}

	g.shed()
	g.saveWanted()
	g.counts.Sent += g.snapshots.offerStates(&g.node)
	g.saveAsked()
	g.saveMissing()

	g.publishFirstVersion()
	g.publishReplayEnd()
	g.publishLogged()
	return g.logMembers()
}
