package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// withoutTunnels starts the app on plain machines, and two reverse proxies that reach it directly: NGINX, and Palisade's balancer. The
// caller must call end, also after an error.
func (b *bench) withoutTunnels(ctx context.Context) (nginx, balancer *site, end func(), err error) {
	var running daemons
	web, err := b.web()
	if err != nil {
		return nil, nil, running.end, err
	}
	front, backs, err := b.outsiders(ctx, "plain")
	if err != nil {
		return nil, nil, running.end, err
	}
	for _, back := range backs {
		if err := running.start(ctx, b.fleet, back, web, "serve", ":8080"); err != nil {
			return nil, nil, running.end, err
		}
	}
	if nginx, err = b.nginx(ctx, &running, "NGINX alone", front, backs); err == nil {
		balancer, err = b.balancerAlone(ctx, &running, backs)
	}
	return nginx, balancer, running.end, err
}

// swarm starts the app on each worker of a Docker Swarm, and NGINX on its manager. The caller must call end, also after an error.
func (b *bench) swarm(ctx context.Context) (s *site, end func(), err error) {
	var running daemons
	front, backs, err := b.outsiders(ctx, "swarm")
	if err != nil {
		return nil, running.end, err
	}
	docker := func(m fleet.Lent, args ...string) (string, error) {
		out, err := b.fleet.Exec(ctx, m.Name, append([]string{"/usr/bin/docker", "-H", "unix://" + m.Dir + "/docker.sock"}, args...)...)
		return strings.TrimSpace(string(out)), err
	}
	for _, m := range append([]fleet.Lent{front}, backs...) {
		if err := running.start(ctx, b.fleet, m, "dockerd", "--data-root", m.Dir+"/data", "--exec-root", m.Dir+"/run",
			"-H", "unix://"+m.Dir+"/docker.sock", "-p", m.Dir+"/pid", "--log-level", "error"); err != nil {
			return nil, running.end, err
		}
		if err := fleet.Until(ctx, 30*time.Second, 50*time.Millisecond, func() error { _, err := docker(m, "info"); return err }); err != nil {
			return nil, running.end, err
		}
	}
	// Nothing listens at the registry address in this name, so Docker uses the loaded image without delay.
	const name = "127.0.0.1:1/app"
	image := filepath.Join(b.dir, "swarm.tar")
	if err := b.image(image, name); err != nil {
		return nil, running.end, err
	}
	if _, err := docker(front, "swarm", "init", "--advertise-addr", front.Address.String()); err != nil {
		return nil, running.end, err
	}
	token, err := docker(front, "swarm", "join-token", "-q", "worker")
	if err != nil {
		return nil, running.end, err
	}
	for _, back := range backs {
		for _, args := range [][]string{{"swarm", "join", "--token", token, front.Address.String() + ":2377"}, {"load", "-i", image}} {
			if _, err := docker(back, args...); err != nil {
				return nil, running.end, err
			}
		}
	}
	begin := time.Now()
	if _, err := docker(front, "service", "create", "--detach", "--no-resolve-image", "--name", "app", "--mode", "global",
		"--constraint", "node.role==worker", "--publish", "mode=host,target=8080,published=8080", name+":latest"); err != nil {
		return nil, running.end, err
	}
	s, err = b.nginx(ctx, &running, "Docker Swarm", front, backs)
	if err != nil {
		return nil, running.end, err
	}
	b.duration("Docker Swarm: service create -> first answer", time.Since(begin), "")
	for _, back := range backs {
		if err := b.answers(ctx, "http://"+back.Address.String()+":8080/"); err != nil {
			return nil, running.end, err
		}
	}
	return s, running.end, nil
}

// outsiders adds a front and its backs: lent machines that do not join the fleet.
func (b *bench) outsiders(ctx context.Context, name string) (front fleet.Lent, backs []fleet.Lent, err error) {
	all := make([]fleet.Lent, 1+copies)
	for i := range all {
		if all[i], err = b.fleet.Lend(ctx, fmt.Sprint(name, i+1), false); err != nil {
			return front, nil, err
		}
	}
	return all[0], all[1:], nil
}

// nginx starts NGINX on the machine front as a balancer for the app on the backs, and waits until the app answers through it. NGINX tells
// the app about the visitor with the same headers as a front of Palisade.
func (b *bench) nginx(ctx context.Context, running *daemons, name string, front fleet.Lent, backs []fleet.Lent) (*site, error) {
	var servers strings.Builder
	for _, back := range backs {
		fmt.Fprintf(&servers, "server %s:8080 max_fails=0; ", back.Address) // a back that starts late must not be left out for 10 s
	}
	at := func(file string) string { return filepath.Join(front.Dir, file) }
	config := fmt.Sprintf(`pid %s; error_log %s; events {}
http {
	access_log off; proxy_temp_path %s; client_body_temp_path %s; fastcgi_temp_path %[3]s; uwsgi_temp_path %[3]s; scgi_temp_path %[3]s;
	upstream app { zone app 64k; keepalive 16; %[5]s}
	proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $http_host;
	proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Real-Ip $remote_addr;
	proxy_set_header X-Forwarded-Host $http_host; proxy_set_header X-Forwarded-Proto $scheme;
	server { listen 80; location / { proxy_pass http://app; } }
}
`, at("nginx.pid"), at("nginx.log"), at("proxied"), at("bodies"), &servers)
	if err := os.WriteFile(at("nginx.conf"), []byte(config), 0o600); err != nil {
		return nil, err
	}
	if err := running.start(ctx, b.fleet, front, "nginx", "-c", at("nginx.conf"), "-g", "daemon off;"); err != nil {
		return nil, err
	}
	s := newSite(name, front.Name, "http://"+front.Address.String()+"/")
	return s, b.answers(ctx, s.url)
}

// daemons are running programs. end stops them in the reverse order of their start.
type daemons []*exec.Cmd

func (d *daemons) start(ctx context.Context, f *fleet.Fleet, m fleet.Lent, argv ...string) error {
	cmd, err := f.Command(context.WithoutCancel(ctx), m.Name, argv...)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(m.Dir, filepath.Base(argv[0])+".log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	*d = append(*d, cmd)
	return nil
}

func (d *daemons) end() {
	for len(*d) > 0 {
		cmd := (*d)[len(*d)-1]
		*d = (*d)[:len(*d)-1]
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // the error only says that the signal has ended the program
	}
}
