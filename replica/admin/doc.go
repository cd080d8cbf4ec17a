// Package admin lets operators watch and manage a cluster of package replica over HTTP: with a web page, with
// raftctl, or with any HTTP client that handles JSON.
//
//	http.Handle("/raft/", admin.Handler(member, admin.Options{Token: os.Getenv("RAFT_TOKEN")}))
//
// The handler works under any path prefix, with or without http.StripPrefix. Any member shows the whole cluster,
// and needs no majority for that.
//
// # Routes
//
//	route           body     response
//	GET  ./                  the status page
//	GET  status              Status. Parameter: survey=true, to check as ok-to-stop does
//	GET  groups              Groups, on a Host. Parameters: offset, and limit (default 100)
//	GET  health              text; 200 or 503
//	GET  ready               text; 200 or 503
//	GET  ok-to-stop          text; 200 or 503. Parameters: wait, reserve=true
//	GET  metrics             the Prometheus text format
//	POST bootstrap           Result
//	POST add        Change   Result. Needs Address, or Member to promote or demote it
//	POST replace    Change   Result. Needs Member, and the Address of the new member
//	POST remove     Change   Result. Needs Member
//	POST move       Change   Result. Needs Member, and its new Address
//	POST lead       Change   Result. Without Member, leadership moves to the best other voter
//	POST snapshot            Result
//	POST verify              Result
//	GET  backup              the backup
//	POST restore    backup   Result. With the parameter bare=true, the body may be a raw snapshot;
//	                         with diverged=true, a backup of a diverged member
//	POST shell      SQL      the result of Options.Shell, within 30 seconds by default. Parameter: write=true
//
// For example:
//
//	curl -H "Authorization: Bearer $RAFT_TOKEN" -d '{"member": "10.0.0.3:7000"}' https://10.0.0.1:8000/raft/remove
//
// A route that is named after a method of replica.Member, such as add or backup, does what that method does.
// If a request fails, the response is an [Error]. On a Host,
// the parameter group=N chooses the group. Without it, status, health, ready, ok-to-stop, metrics, bootstrap and
// replace apply to the whole host.
//
// The parameter timeout=90s limits a call. The default is 15 seconds for remove, move and lead, and an hour for
// replacing a host. The others take as long as the size of the state requires. But they give up after 10 seconds
// without a leader, and a transfer after 5 minutes without progress. The server's ReadTimeout and WriteTimeout do
// not apply, provided that any wrapper of the ResponseWriter has the method Unwrap. If a backup fails after its
// response has begun, the connection is aborted, and the cause is logged. raftctl and the status page then ask for the
// cause, and show it.
//
// A proxy may time out a request that sends nothing for a long time. With the parameter keepalive=5s, a POST sends
// a newline at that interval once its body is read. The status is then 200 even if the call fails, so check whether
// the JSON is an [Error].
//
// # Health and readiness
//
// A probe responds with "ok", or with one of a few fixed phrases, whose [replica.Cause] is in the header Raft-Cause.
// The status has the details.
//
// health is for a liveness probe. It fails only if the member or host has stopped, and never because of other
// members: a restart would not help then.
//
// ready is for load balancers and readiness probes. It succeeds if the member is running, is healthy and has caught
// up: see replica.Status.Unready. After startup, all running voters must also have reached the member once. So a
// rolling restart waits until the restarted member counts towards the majority again. A member stays ready during a
// normal election, and after a network link fails if it can still serve. With the parameter leader, the probe
// succeeds only on the leader. It contacts no other member, and responds immediately.
//
// No member of a new cluster is ready until all initial members are running, and one has had the request bootstrap. So
// a Kubernetes StatefulSet needs podManagementPolicy: Parallel, and its headless Service needs
// publishNotReadyAddresses: true.
//
// A Host becomes ready when each of its groups has started and caught up once. It does not wait for groups that
// have failed, that it has not joined yet, or that lack a majority. It then stays ready while any group is, so that
// one group in trouble does not take all hosts out of service.
//
// # Stopping a member
//
// ok-to-stop succeeds if the other voters are a working majority without this member. It asks them, and counts only
// those that respond, have caught up, and complete a test write. It waits for a slow disk until that counts as hanging.
// [Status].MustStay gives the reason for a failure. With wait=10m, or timeout=10m,
// it waits up to that long for the check to pass, and then reserves the stop: the others count this member as
// stopped for a minute, or until it restarts. Meanwhile the member does not count towards fault tolerance, and the
// leader rejects any membership change after which the majority would depend on it. A Host may stop if the others
// are a majority in each group that it runs. The check always passes for a member that has already stopped.
//
// Without wait, no stop is reserved: two members that ask at the same moment may both succeed. If the handler has a
// token or Options.Authorize, a request that they do not admit waits too, but reserves nothing. If that request
// has a wrong token, or the parameter reserve=true, it then gets an [Error] in place of "ok".
//
// # Access
//
//	route                        without Token and Authorize   with one of them
//	probes, files of the page    open                          open
//	metrics                      open, unless Private          open, unless Private
//	status, groups               open, unless Private          guarded
//	POST, backup                 refused                       guarded
//
// A guarded route needs Options.Token, or approval by Options.Authorize. A browser's request from another site
// changes nothing, reserves no stop, and gets no backup. The handler sends no CORS headers, so that site cannot read
// any response either. Serve the handler with TLS if others can read the network: the token and the backups pass
// through it.
//
// To download a backup from the status page, the browser must stay with one member: a load balancer must not spread
// its requests.
package admin
