package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

type metadata struct {
	Name, UID         string
	DeletionTimestamp time.Time // the end of the grace period
}

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName        string
		SecurityContext struct{ RunAsUser, FSGroup int }
		Containers      [1]container
		Volumes         []struct {
			Name                  string
			Secret                struct{ SecretName string }
			PersistentVolumeClaim struct{ ClaimName string }
		}
	}
}

type container struct {
	Image         string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
	Lifecycle                                   struct{ PreStop probe }
}

// A probe is also the form of a hook.
type probe struct {
	HTTPGet struct {
		Path string
		Port any // a name or a number
	}
	Exec                                            struct{ Command []string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int

	due      time.Time
	failures int
	passing  bool
}

// A worker runs one pod, from its scheduling to its deletion.
type worker struct {
	*pod
	latest   atomic.Pointer[pod]
	number   int // gives each pod a new IP address
	reported string
}

func (w *worker) ip() string          { return fmt.Sprint("10.244.0.", w.number) }
func (w *worker) dir() string         { return "pods/" + w.Metadata.Name + "/" }
func (w *worker) deadline() time.Time { return w.latest.Load().Metadata.DeletionTimestamp }

func (w *worker) run() {
	shell(`n=pod%d; mkdir -p %s; ip netns add $n; ip link add name $n type veth peer name eth0 netns $n
		ip link set dev $n master pods up; ip -n $n address add %s/24 dev eth0
		ip -n $n link set dev eth0 up; ip -n $n link set dev lo up`, w.number, w.dir(), w.ip())
	w.report("Pending", false)
	for ; w.deadline().IsZero(); time.Sleep(time.Second) {
		if _, err := os.Stat("images/" + w.Spec.Containers[0].Image); err == nil && w.syncVolumes() {
			w.runContainer()
			w.report("Running", false)
		}
	}
	shell("ip link delete dev pod%d", w.number)
	call(http.MethodDelete, "pods/"+w.Metadata.Name, object{"gracePeriodSeconds": 0, "preconditions": object{"uid": w.Metadata.UID}}, nil)
}

// syncVolumes provides each volume below the pod's directory, and reports whether all exist.
func (w *worker) syncVolumes() bool {
	for _, v := range w.Spec.Volumes {
		var source struct {
			Metadata metadata
			Data     map[string][]byte
		}
		if claim := v.PersistentVolumeClaim.ClaimName; claim != "" {
			if !call(http.MethodGet, "persistentvolumeclaims/"+claim, nil, &source) {
				return false
			}
			shell("v=$PWD/volumes/%s; install -d -m 2770 -g %d $v; ln -sfn $v %s", source.Metadata.UID, w.Spec.SecurityContext.FSGroup, w.dir()+v.Name)
		}
		if secret := v.Secret.SecretName; secret != "" && !call(http.MethodGet, "secrets/"+secret, nil, &source) {
			return false
		}
		check(os.MkdirAll(w.dir()+v.Name, 0o755))
		for name, data := range source.Data {
			write(w.dir()+v.Name+"/"+name, string(data))
		}
	}
	return true
}

// command returns the container's process. It has the pod's network, user and volumes, and cannot write to its image.
func (w *worker) command() *exec.Cmd {
	c, user := w.Spec.Containers[0], w.Spec.SecurityContext
	script := fmt.Sprintf("set -e; root=images/%s; mkdir -p $root/etc; mount --bind etc $root/etc\n", c.Image)
	for _, m := range c.VolumeMounts {
		script += fmt.Sprintf("mkdir -p $root%[1]s; mount --bind %[2]s $root%[1]s\n", m.MountPath, w.dir()+m.Name)
	}
	var variables []string
	expand := func(s string) string { return strings.NewReplacer(variables...).Replace(s) }
	for _, e := range c.Env {
		if e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			e.Value = w.Metadata.Name
		}
		script += fmt.Sprintf("export %s='%s'\n", e.Name, expand(e.Value))
		variables = append(variables, "$("+e.Name+")", expand(e.Value))
	}
	script += fmt.Sprintf(`PATH=$PATH:/bin exec chroot --userspec=%d:%d $root "$@"`, user.RunAsUser, user.FSGroup)
	write(w.dir()+"enter", script)
	write(w.dir()+"exec", fmt.Sprintf(`exec nsenter --net=/run/netns/pod%d unshare --mount sh %senter "$@"`, w.number, w.dir()))
	if c.Command == nil {
		c.Command = []string{"locks"}
	}
	cmd := exec.Command("sh", w.dir()+"exec")
	for _, arg := range slices.Concat(c.Command, c.Args) {
		cmd.Args = append(cmd.Args, expand(arg))
	}
	return cmd
}

// runContainer returns when the process has ended.
func (w *worker) runContainer() {
	c, cmd := w.Spec.Containers[0], w.command()
	output := must(os.OpenFile(w.dir()+"log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644))
	defer output.Close()
	cmd.Stdout, cmd.Stderr = output, output
	check(cmd.Start())
	write(w.dir()+"pid", fmt.Sprint(cmd.Process.Pid))
	running, ended := context.WithCancel(context.Background())
	go func() { log.Printf("%s ended: %v", w.Metadata.Name, cmd.Wait()); ended() }()
	for round, stopping := 1, false; running.Err() == nil; round++ {
		time.Sleep(100 * time.Millisecond)
		alive := &c.StartupProbe
		if alive.passing {
			alive = &c.LivenessProbe
			w.probe(&c.ReadinessProbe)
		}
		w.probe(alive)
		w.report("Running", c.ReadinessProbe.passing)
		deleted := !w.deadline().IsZero()
		if !stopping && (deleted || !alive.passing && alive.failures >= alive.FailureThreshold) {
			stopping = true
			go func() {
				began := time.Now()
				err := w.runHook(running, &c.Lifecycle.PreStop)
				log.Printf("%s hook: %v after %v", w.Metadata.Name, err, time.Since(began))
				_ = cmd.Process.Signal(syscall.SIGTERM) // fails if it has ended
			}()
		}
		if deleted && time.Now().After(w.deadline()) {
			_ = cmd.Process.Kill()
		}
		if round%30 == 0 {
			w.syncVolumes()
		}
	}
}

// runHook returns when the hook has ended. As in a kubelet, its command gets the variables, but they are not expanded.
func (w *worker) runHook(ctx context.Context, hook *probe) error {
	if hook.Exec.Command == nil {
		return w.get(ctx, hook)
	}
	out, err := exec.CommandContext(ctx, "sh", append([]string{w.dir() + "exec"}, hook.Exec.Command...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// probe runs p if it is due.
func (w *worker) probe(p *probe) {
	if time.Now().Before(p.due) {
		return
	}
	p.due = time.Now().Add(time.Duration(p.PeriodSeconds) * time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.TimeoutSeconds)*time.Second)
	defer cancel()
	if w.get(ctx, p) == nil {
		p.passing, p.failures = true, 0
	} else if p.failures++; p.failures >= p.FailureThreshold {
		p.passing = false
	}
}

func (w *worker) get(ctx context.Context, p *probe) error {
	port := p.HTTPGet.Port
	if port == nil {
		return nil // the container has no such probe
	}
	for _, named := range w.Spec.Containers[0].Ports {
		if port == named.Name {
			port = named.ContainerPort
		}
	}
	url := fmt.Sprintf("http://%s:%v%s", w.ip(), port, p.HTTPGet.Path)
	response, err := new(http.Transport).RoundTrip(must(http.NewRequestWithContext(ctx, http.MethodGet, url, nil)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 400 {
		text, _ := io.ReadAll(response.Body) // the status is enough
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return nil
}

// report sends the pod's status, if it has changed.
func (w *worker) report(phase string, ready bool) {
	condition := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now()}
	if ready {
		condition["status"] = "True"
	}
	status := object{"phase": phase, "podIP": w.ip(), "conditions": []object{condition}}
	state := fmt.Sprint(phase, " ready=", ready)
	if state != w.reported && call(http.MethodPatch, "pods/"+w.Metadata.Name+"/status", object{"status": status}, nil) {
		w.reported = state
		log.Print(w.Metadata.Name, " ", state)
	}
}

func shell(format string, args ...any) {
	script := fmt.Sprintf(format, args...)
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		log.Fatalf("%s: %v: %s", script, err, out)
	}
}
