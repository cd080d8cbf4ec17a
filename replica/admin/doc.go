// Package admin lets operators watch and manage a cluster of package replica over HTTP: with a web
// page, with raftctl, or with any client of JSON.
//
//	http.Handle("/raft/", admin.Handler(member, admin.Options{Token: os.Getenv("RAFT_TOKEN")}))
//
// The handler works below any path, with or without http.StripPrefix. Any member shows the whole
// cluster, and needs no majority for that.
//
// # Routes
//
//	route           body     answer
//	GET  ./                  the page
//	GET  status              Status
//	GET  groups              Groups, on a Host. Parameters: offset, and limit (default 100)
//	GET  health              text; 200 or 503
//	GET  ready               text; 200 or 503
//	GET  ok-to-stop          text; 200 or 503. Parameter: wait
//	GET  metrics             the text format of Prometheus
//	POST add        Change   Result. Needs Address, or Member to give or take its vote
//	POST replace    Change   Result. Needs Member, and the Address of the new member
//	POST remove     Change   Result. Needs Member
//	POST move       Change   Result. Needs Member, and its new Address
//	POST lead       Change   Result. Without Member, the leader hands over to the best other voter
//	POST snapshot            Result
//	POST verify              Result
//	GET  backup              the backup
//	POST restore    backup   Result
//	POST shell      SQL      that of Options.Shell, within 30 seconds by default. Parameter: write=true
//
// For example:
//
//	curl -H "Authorization: Bearer $RAFT_TOKEN" -d '{"member": "10.0.0.3:7000"}' http://10.0.0.1:8000/raft/remove
//
// Each call does what the method of replica.Member with its name does. If it fails, the answer is
// an [Error]. On a Host, the parameter group=N chooses the group. Without it, status, health, ready,
// ok-to-stop, metrics and replace apply to the whole host.
//
// The parameter timeout=90s limits a call. The default is 15 seconds for remove, move and lead, and an
// hour for replacing a host. The others take as long as the size of the state requires. But they give up
// after 10 seconds without a leader, and a transfer after 5 minutes without progress. The server's
// ReadTimeout and WriteTimeout do not apply, provided that any wrapper of the ResponseWriter has the
// method Unwrap. If a backup fails after its first byte, the connection is broken off, and the cause is logged.
//
// A proxy may end a call that is silent for long. With the parameter keepalive=5s, a POST sends a line end at that
// interval once its body is read. The status is then 200 even if the call fails, so check whether the JSON is an [Error].
//
// # Health and readiness
//
// health is for a liveness probe. It fails only if the member or host has ended, and never because of
// other members: a restart would not help then.
//
// ready is for load balancers and readiness probes. It succeeds unless the member has ended, or has a
// replica.Status.Unready: it counts in majorities, and has caught up. After its start, all voters that run must also reach
// it once. So a rolling restart waits until the restarted member counts again.
// A usual election leaves it ready, and so does a broken link while it serves. With the parameter leader, it
// succeeds only on the leader. It asks no other member, and answers at once.
//
// No member is ready until all founders run. So a StatefulSet of Kubernetes needs
// podManagementPolicy: Parallel, and its headless Service needs publishNotReadyAddresses: true.
//
// A Host becomes ready when each of its groups has started and caught up once. That leaves out groups
// that have failed, that it has not joined yet, or that lack a majority. It then stays ready while any
// group is, so that one group in trouble does not take all hosts out of service.
//
// # Stopping a member
//
// ok-to-stop succeeds if the other voters are a working majority without this member. It asks them, and counts only
// those that answer and have caught up. Otherwise the text names the reason. With wait=10m, or timeout=10m, it waits that
// long for a success, and the others then count this member as stopped, for a minute or until it restarts.
// Meanwhile it is no spare voter, and the leader refuses a change of the voters after which the majority would need it.
// A Host may stop if the others are a majority in each group that it runs. A member that has ended may stop.
//
// Without a wait, the answer reserves nothing: two members that ask at the same moment may both succeed. Like the probes, the route needs no token.
//
// # Access
//
// Anyone who reaches the handler may read, unless Options.Private is set. POST and backup need
// Options.Token, or the consent of Options.Authorize. Requests that other sites cause in a browser
// are refused. Serve the handler with TLS if others can read the network: the token and the backups
// pass through it.
//
// For a backup from the page, the browser must stay with one member: a load balancer must not spread its requests.
package admin
