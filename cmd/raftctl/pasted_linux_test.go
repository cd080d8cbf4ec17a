package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// The tests here paste a block of the guide many times, so scripts take the place of the members.
// A stand-in writes to the file $MACHINES/harm if it is asked for a step that is not safe at that moment.
//
// A server's member runs if the server has the file "running". The file "members" lists the members of the cluster.
var models = map[string]string{
	"systemctl": `case $2 in
stop|restart) [ ! -e "$HOME/running" ] || [ ! -e "$MACHINES/rolling" ] || [ $(running) = 3 ] || harm "$2 without a spare member"
	rm -f "$HOME/running";;
esac
case $2 in start|restart)
	data=$HOME/counters/data
	[ ! -e "$data/expelled" ] || harm "a member of the former cluster runs"
	[ -e "$data" ] || { mkdir -p "$data/log"; echo "joined at $HOME" >"$data/log/1"; echo "${HOME##*/}:7000 9 follower up 1" >>"$MACHINES/members"; }
	: >"$HOME/running";;
esac`,
	"raftctl": `for last; do :; done
case $* in
"backup --check "*) [ "$(tail -n 1 "$last")" = complete ];;
"backup -") echo new; [ $(running) -ge 2 ] && echo complete;;
backup*) [ $(running) -ge 2 ] && echo complete >"$last" && echo "$last: 1 B, index 5 of cluster c1, taken today";;
restore*) [ -n "$(find . -name last.backup -o -name diverged.backup)" ] || harm "restore without a backup of the state"; echo >>restored;;
recover*) [ $(running) = 0 ] || harm "recovery while a member runs"
	grep -rqs precious counters/data.* || harm "recovery without a copy"
	echo >>"$MACHINES/recovered";;
ok-to-stop*) [ $(running) = 3 ];;
"members remove"*) ;;
members*) [ $(running) != 0 ] && echo ADDRESS && cat "$MACHINES/members";;
"certs renew"|"certs rotate") echo "$2" >>certs/members/tls.crt;;
"certs drop-former") for host in 1 2 3; do grep -qs renew "$MACHINES"/*$host/counters/tls/tls.crt || harm "a member needs the former CA"; done;;
esac`,
	// The claims are the files in "claims". Each holds the data of its volume.
	"kubectl": `case $* in
"exec locks-0 -- raftctl backup -") echo new; [ -e pods/locks-0 ] && echo complete;;
"exec locks-0 -- raftctl members remove "*) [ -e pods/locks-0 ] && : >"removed-${7%%.*}";;
"exec -i "*) [ -e pods/locks-0 ] && cat >claims/data-locks-0 && echo >>restored;;
"get pods"*) ls pods;;
"get pvc"*) ls claims;;
"patch pv"*) for volume; do [ ! -e "claims/$volume" ] || cp "claims/$volume" "retained-$volume" || exit; done;;
wait*) for pod; do case $pod in pod/*) [ -e "pods/${pod#*/}" ] || exit;; esac; done;;
"delete pvc -l"*) raftctl backup --check locks.backup || harm "no backup"; rm -f claims/*;;
"delete pvc data-locks-1"*) [ -e pods/locks-0 ] && [ -e pods/locks-2 ] || harm "no majority"; rm -f claims/$3;;
"delete pvc"*) shift 2; for claim; do [ -e "removed-${claim#data-}" ] || harm "$claim belongs to a voter"; rm -f claims/$claim; done;;
apply*) touch pods/locks-0 pods/locks-1 pods/locks-2;;
esac`,
	"deploying": "",
	"go":        "",
	"curl":      "",
	"sync":      "",
	"loginctl":  "",
	"ssh":       standIns["ssh"],
	"scp":       standIns["scp"],
}

// failing begins each stand-in. It notes the calls of a block, such as "mv.2", and fails the one in $FAIL.
const failing = `if [ -n "$CALLS" ]; then
	n=0; [ ! -e "$CALLS/${0##*/}" ] || read -r n <"$CALLS/${0##*/}"
	echo $((n+1)) >"$CALLS/${0##*/}"; echo "${0##*/}.$n" >>"$CALLS/all"
	[ "${0##*/}.$n" != "$FAIL" ] || exit 1
	[ "${0##*/}" = ssh ] || CALLS=
fi
harm() { echo "$*" >>"$MACHINES/harm"; }
running() { n=0; for f in "$MACHINES"/*/running; do [ ! -e "$f" ] || n=$((n+1)); done; echo $n; }
`

// world has three running members, on servers and in Kubernetes. No block may destroy a line that says "precious".
const world = `mkdir -p bin certs/members hourly/c1 pods claims
cp "$BUILT/raftctl" bin; echo secret >token; touch counters.service certs/members/tls.crt pods/locks-{0,1,2} claims/data-locks-{0..4}
echo "precious backup" >hourly/c1/hour-99.backup; printf 'precious locks\ncomplete\n' >locks.backup
for host in 10.0.0.{1,2,3}; do
	home=$MACHINES/$host; mkdir -p $home/counters/{tls,data/log}; cp bin/raftctl $home/counters; : >$home/running
	echo "precious $host" >$home/counters/data/log/1; echo RAFT_TOKEN=secret >$home/counters/env
	echo "$host:7000 1 leader up 1" >>"$MACHINES/members"
done
# Only the block that defines deploy is tested with faults inside it.
eval "whole_$(declare -f deploy)"; deploy() { deploying && CALLS= whole_deploy $1; }
# die makes a server unreachable.
die() { mkdir -p "$MACHINES/$1"; mv "$MACHINES/$1" "$MACHINES/dead-$1"; rm -f "$MACHINES/dead-$1/running"; : >"$MACHINES/$1"; }
precious() { grep -rh --exclude=log '^precious ' . "$MACHINES" | sort -u; }
on() { echo "$MACHINES/10.0.0.$1/counters"; }
`

// recipe is a block of the guide, with the scripts of its test.
type recipe struct {
	begins string
	// call runs what the block defines.
	call string
	// before prepares the world. Each script in troubles may follow it, to kill a server or spoil a file.
	before   string
	troubles []string
	// holds must succeed after any run, and done after a run without faults.
	holds, done string
}

const (
	rolling   = `: >"$MACHINES/rolling"`
	hasTokens = `[ $(cat "$MACHINES"/*/counters/env | grep -cx RAFT_TOKEN=secret) -ge 3 ]`
	// othersRenewed checks that a dead server does not keep the others from their certificates.
	othersRenewed = `[ -d "$MACHINES/10.0.0.1" ] || cmp certs/members/tls.crt $(on 3)/tls/tls.crt`
	spread        = `eval "$(sed '/^raftctl/d' "$BUILT/spread")"`
)

var recipes = []recipe{
	{begins: "HOSTS=", call: "deploy 10.0.0.1", troubles: []string{"die 10.0.0.1"}, holds: hasTokens, done: "[ -e $(on 1)/counters.service ]"},
	{begins: "go install", troubles: []string{"die 10.0.0.1"}, holds: hasTokens + "; grep -x secret token", done: "[ -e $(on 3)/counters.service ]"},
	{begins: "for host in $HOSTS", before: rolling, troubles: []string{"die 10.0.0.3"}, holds: hasTokens, done: "[ -e $(on 3)/counters.service ]"},
	{
		begins: "ssh 10.0.0.2", troubles: []string{"die 10.0.0.3"},
		holds: `[ -d "$MACHINES/10.0.0.3" ] || { grep precious $(on 2)/data/log/1; [ -e $(on 2)/../running ]; }`,
		done:  "grep joined $(on 2)/data/log/1",
	},
	{begins: "raftctl members remove", before: "die 10.0.0.3", troubles: []string{"die 10.0.0.4"}, done: "grep joined $(on 4)/data/log/1; grep 10.0.0.4 urls"},
	{begins: "spread()", troubles: []string{"die 10.0.0.1"}, holds: othersRenewed, done: "grep renew $(on 3)/tls/tls.crt"},
	{begins: "raftctl certs rotate", before: spread, troubles: []string{"die 10.0.0.1"}, holds: othersRenewed, done: "grep rotate $(on 3)/tls/tls.crt"},
	{begins: "raftctl certs renew", before: spread, troubles: []string{"die 10.0.0.1"}, holds: othersRenewed, done: "grep renew $(on 3)/tls/tls.crt"},
	{
		begins: "url=", before: rolling, troubles: []string{"die 10.0.0.3"},
		holds: "grep precious $(on 1)/data/log/1 || { [ ! -e $(on 1)/../running ]; grep precious $(on 1)/data/log.old/1; }",
		done:  "[ -L $(on 1)/data/log ]",
	},
	{
		begins: "ssh 10.0.0.1", before: `rm "$MACHINES"/10.0.0.{2,3}/running`,
		troubles: []string{"die 10.0.0.1", `: >"$MACHINES/10.0.0.3/running"`},
		done:     `[ -e "$MACHINES/recovered" ]; [ -e $(on 1)/../running ]`,
	},
	{
		begins: "for host in 10.0.0.2",
		before: `sed -i '2,$d' "$MACHINES/members"; rm "$MACHINES"/10.0.0.{2,3}/running; : >$(on 2)/data/expelled`,
		troubles: []string{"die 10.0.0.2", "die 10.0.0.4", "die 10.0.0.1",
			`sed -i 's/leader/candidate/' "$MACHINES/members"; echo "10.0.0.2:7000 2 follower silent" >>"$MACHINES/members"`},
		holds: `[ -z "$(grep -rl joined "$MACHINES" | grep 'data\.')" ]`,
		done:  "grep joined $(on 2)/data/log/1; grep joined $(on 4)/data/log/1",
	},
	{
		begins: "cat > backup.service", call: "hourly", before: "echo 9 >hourly/c1/index", troubles: []string{"die 10.0.0.1; die 10.0.0.2"},
		done: "[ -e hourly/c1/hour-[0-2]?.backup ]; [ -e hourly/c1.until-9/hour-99.backup ]",
	},
	{
		begins: "kept=", troubles: []string{"die 10.0.0.1"},
		holds: "[ ! -e restored ] || grep -r precious before-restore.*", done: "[ -e restored ]",
	},
	{begins: "repair=", troubles: []string{"die 10.0.0.1"}, holds: "[ ! -e restored ] || grep complete repair.*/correct.backup", done: "[ -e restored ]"},

	{begins: "kubectl wait", troubles: []string{"rm pods/locks-2"}, done: "[ ! -e claims/data-locks-1 ]"},
	{begins: "kubectl exec locks-0 -- raftctl members", troubles: []string{"rm pods/locks-0"}, done: "[ ! -e claims/data-locks-4 ]"},
	{begins: "kubectl exec locks-0 -- raftctl backup", troubles: []string{"rm pods/locks-0"}, holds: "grep complete locks.backup", done: "grep new locks.backup"},
	{
		begins: "raftctl backup --check locks", before: "rm pods/*; echo precious volume >claims/data-locks-0",
		troubles: []string{"echo precious locks >locks.backup", "rm locks.backup", "touch pods/locks-1"},
		holds:    "[ ! -e restored ] || [ $(wc -l <restored) = 1 ]", done: "cmp locks.backup claims/data-locks-0",
	},
	{begins: "kubectl delete pods", before: "echo precious volume >claims/data-locks-0"},
	{begins: "kubectl scale", before: "echo precious volume >claims/data-locks-0"},
	{begins: "raftctl certs issue --dir locks-certs locks-3", before: "echo precious volume >claims/data-locks-0"},
}

func allBlocks() []string { return append(guideBlocks(), shellBlocks(pages+"/kubernetes.md")...) }

func TestEachDestructiveBlockIsPasted(t *testing.T) {
	destructive := regexp.MustCompile(`\b(mv|rm|scp|deploy|spread|delete|remove|replace|restore|recover)\b|--force|>`)
	for _, block := range allBlocks() {
		tested := slices.ContainsFunc(recipes, func(r recipe) bool { return strings.HasPrefix(block, r.begins) })
		require.True(t, tested || !destructive.MatchString(block), "this block needs an element in recipes:\n%s", block)
	}
}

// Each block runs without faults, after each trouble, and with each of its commands failing. Then it is pasted again.
func TestPastedBlocksDestroyNothing(t *testing.T) {
	tier.Long(t)
	for _, r := range recipes {
		t.Run(r.begins, func(t *testing.T) {
			s := modelSite(t)
			blocks := allBlocks()
			save(t, s.built+"/block", s.localize(blocks[findBlock(t, blocks, r.begins)]+r.call))
			script := "trial '' ''\n" + r.done + "\nagain\ncp \"$BUILT/calls/all\" \"$BUILT/sweep\"\n"
			for _, trouble := range r.troubles {
				script += fmt.Sprintf("trial '' %s; again\n", quote(trouble))
			}
			script += `for call in $(sort -u "$BUILT/sweep"); do trial $call ''; again; done`
			s.run(fmt.Sprintf(trials, quote(s.localize(guideBlock(t, "HOSTS=")+world+r.before)), quote(r.holds)) + script)
		})
	}
}

// trials has the script that prepares the world, and recipe.holds.
const trials = `set +x
# trial CALL TROUBLE pastes the block in a new world.
trial() {
	echo "=== trial $*"
	rm -rf ./* "$MACHINES"/[!l]* "$BUILT/calls"; mkdir "$BUILT/calls"
	eval %s; eval "$2"
	before=$(precious)
	paste "$BUILT/calls" "$1"
}
again() { echo "=== second run"; paste '' ''; }
paste() {
	(export CALLS=$1 FAIL=$2 PATH=$BUILT/failing:$PATH; . "$BUILT/block") </dev/null || true # no -e before ||
	set -x
	if cat "$MACHINES/harm" 2>/dev/null; then false; fi
	[ "$before" = "$(precious)" ]
	eval %s
	set +x
}
`

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// modelSite has the models, and stand-ins that let the usual commands of a shell fail.
func modelSite(t *testing.T) *site {
	s := newSite(t)
	s.run(`mkdir "$BUILT/failing"`)
	for name, text := range models {
		s.install(name, failing+text)
	}
	for _, name := range []string{"cat", "cp", "diff", "ln", "mkdir", "mktemp", "mv", "sed"} {
		s.install("failing/"+name, failing+"exec "+must(exec.LookPath(name))+` "$@"`)
	}
	// A second run must get a new time, as it would in reality.
	s.install("failing/date", failing+`[ "$1" != +%s ] || set -- +%s%N; exec `+must(exec.LookPath("date"))+` "$@"`)
	save(t, s.built+"/spread", guideBlock(t, "spread()"))
	return s
}
