// Package devcluster runs the cluster of `waggle dev`: it starts, watches and stops PostgreSQL and broker processes.
package devcluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"waggle/feature/connector"
	"waggle/internal/lib/retry"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/local"
)

// Config describes a cluster. node.DevConfig documents the fields that it shares.
type Config struct {
	Brokers    int
	Dir        string
	Port       int
	Respawn    bool
	Schema     string
	Admin      bool
	Kafka      bool
	SQS        bool
	Connectors string
	Program    string
	Environ    []string
	Say        io.Writer
	Logger     *zap.Logger
	Hurry      <-chan struct{}
	Restart    <-chan os.Signal
	Traffic    func(ctx context.Context, urls []string) error

	// ObjectStore is the brokers' --object-store, or empty.
	ObjectStore string
	// Reload has the brokers read the connectors file again at each signal, if LoadConnectors accepts it. May be nil.
	Reload         <-chan os.Signal
	LoadConnectors func() (*connector.File, error)
	// DatabaseError and AddressError build node's errors of those names, which select the exit code.
	DatabaseError func(cause error) error
	AddressError  func(flag, address string, cause error) error
}

const (
	readyTimeout    = 30 * time.Second
	stopTimeout     = 10 * time.Second
	minRespawnPause = 200 * time.Millisecond
	maxRespawnPause = 5 * time.Second
	clusterFile     = "cluster.json"
	// envFile is for the shell: the variables that commands of the command line read.
	envFile = "env"
)

// Cluster is a private PostgreSQL and some brokers as processes of their own.
type Cluster struct {
	config   Config
	postgres *local.Server
	db       *pg.DB
	brokers  []*brokerProcess
	exits    chan exit
	// picked has the ports that were chosen for --port 0.
	picked []int
}

type exit struct {
	broker *brokerProcess
	cause  string
}

// clusterInfo is cluster.json.
type clusterInfo struct {
	Postgres string          `json:"postgres"`
	Brokers  []clusterBroker `json:"brokers"`
	// Schema is left out for the default.
	Schema string `json:"schema,omitempty"`
	// ObjectStore is the absolute path of the brokers' --object-store, or empty.
	ObjectStore string `json:"objectStore,omitempty"`
}

type clusterBroker struct {
	Name string `json:"name"`
	HTTP string `json:"http"`
	Mesh string `json:"mesh"`
	PID  int    `json:"pid"`
	// Admin is the URL of the admin listener, if there is one.
	Admin string `json:"admin,omitempty"`
	// Kafka is the host and port of the Kafka listener, if there is one.
	Kafka string `json:"kafka,omitempty"`
	// SQS is the URL of the SQS listener, if there is one.
	SQS string `json:"sqs,omitempty"`
}

// Run runs a cluster until the context ends or PostgreSQL exits.
func Run(ctx context.Context, config Config) (err error) {
	d := &Cluster{config: config, exits: make(chan exit, config.Brokers)}
	if d.config.Dir, err = filepath.Abs(config.Dir); err != nil {
		return fmt.Errorf("resolve data directory: %w", err)
	}
	if err := os.MkdirAll(d.config.Dir, 0o755); err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	// Asked before anything is started: a mistyped port should not cost the making of a database.
	if _, err := d.freePorts("port", config.Port, config.Brokers); err != nil {
		return err
	}
	if _, err := d.listeners(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	if err := d.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	if config.Traffic != nil {
		defer d.startTraffic(ctx)()
	}
	return d.watch(ctx)
}

func (d *Cluster) startTraffic(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := d.config.Traffic(ctx, d.urls()); ctx.Err() == nil {
			d.say("the sample traffic has stopped: %v", err)
		}
	})
	return func() { cancel(); running.Wait() }
}

func (d *Cluster) start(ctx context.Context) (err error) {
	started := time.Now()
	if d.postgres, err = d.startPostgres(ctx, 0); err != nil {
		return err
	}
	// Only now the folder is ours: another cluster that runs in it keeps its file.
	if err := d.removeFile(); err != nil {
		return err
	}
	d.db, err = pg.Open(ctx, pg.Config{
		URL: d.postgres.URL(), Schema: d.config.Schema, ApplicationName: "waggle dev", MaxConns: 4, FlushConns: 1,
	})
	if err != nil {
		return d.config.DatabaseError(err)
	}
	ports, err := d.freePorts("port", d.config.Port, d.config.Brokers)
	if err != nil {
		return err
	}
	listeners, err := d.listeners()
	if err != nil {
		return err
	}
	for i, port := range ports {
		b := &brokerProcess{
			name: "broker-" + strconv.Itoa(i+1), port: port, log: filepath.Join(d.config.Dir, fmt.Sprintf("broker-%d.log", i+1)),
			tls:     slices.ContainsFunc(d.config.Environ, servesTLS),
			backoff: retry.Policy{Initial: minRespawnPause, Max: maxRespawnPause}.Start(),
		}
		b.kafka, b.sqs = listeners.kafka[i], listeners.sqs[i]
		if d.config.Admin {
			admin, err := d.freePorts("port", 0, 1)
			if err != nil {
				return err
			}
			b.admin = fmt.Sprintf("127.0.0.1:%d", admin[0])
		}
		d.brokers = append(d.brokers, b)
		if err := d.launch(b); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, b := range d.brokers {
		if err := d.awaitHealthy(ctx, b); err != nil {
			return err
		}
	}
	if err := d.writeFile(ctx); err != nil {
		return err
	}
	d.say("ready in %.1f s: brokers %s to %s, PostgreSQL on port %d, logs and cluster.json in %s; press Ctrl-C to stop",
		time.Since(started).Seconds(), d.brokers[0].url(), d.brokers[len(d.brokers)-1].url(), d.postgres.Port(), d.config.Dir)
	if !slices.Contains(d.config.Environ, "WAGGLE_DASHBOARD=off") {
		d.say("dashboard: %s/ui/", d.brokers[0].url())
	}
	d.sayListeners()
	return nil
}

func setsSpoolDir(variable string) bool {
	return strings.HasPrefix(variable, "WAGGLE_SPOOL_DIR=") || strings.HasPrefix(variable, "FILE_BUFFER_DIR=")
}

func servesTLS(variable string) bool {
	file, found := strings.CutPrefix(variable, "WAGGLE_TLS_CERT=")
	return found && file != ""
}

func (d *Cluster) startPostgres(ctx context.Context, port int) (*local.Server, error) {
	server, err := local.Start(ctx, local.Options{
		Dir: filepath.Join(d.config.Dir, "postgres"), Port: port, CountStatements: d.config.Admin, Logger: d.config.Logger,
	})
	if err != nil {
		return nil, d.config.DatabaseError(err)
	}
	return server, nil
}

// restartPostgres is what an operator does to a database: those who use it see it go and come back in its place.
func (d *Cluster) restartPostgres(ctx context.Context) error {
	began := time.Now()
	if err := d.postgres.Stop(ctx); err != nil {
		return err
	}
	server, err := d.startPostgres(ctx, d.postgres.Port())
	if err != nil {
		return err
	}
	d.postgres = server
	d.say("PostgreSQL was restarted in %.1f s", time.Since(began).Seconds())
	return nil
}

func (d *Cluster) launch(b *brokerProcess) error {
	environ := append(
		append([]string(nil), d.config.Environ...),
		"WAGGLE_NAME="+b.name,
		"WAGGLE_LISTEN=127.0.0.1:"+strconv.Itoa(b.port),
		"WAGGLE_DATABASE_URL="+d.postgres.URL(),
		"WAGGLE_DIRECT_URL="+d.postgres.URL(),
		"WAGGLE_SCHEMA="+d.db.Schema().String(),
		"WAGGLE_MESH_LISTEN=127.0.0.1:0",
		allowedHosts(d.config.Environ),
	)
	if !slices.ContainsFunc(environ, setsSpoolDir) {
		environ = append(environ, "WAGGLE_SPOOL_DIR="+filepath.Join(d.config.Dir, "spool"))
	}
	// A key that the user has tried out must not stop these brokers, whose own listeners are all on loopback.
	if !slices.ContainsFunc(d.config.Environ, setsListener) {
		environ = append(environ, "WAGGLE_ALLOW_ANONYMOUS=true")
	}
	if d.config.Connectors != "" {
		environ = append(environ, "WAGGLE_CONNECTORS="+d.config.Connectors)
	}
	if d.config.ObjectStore != "" {
		environ = append(environ, "WAGGLE_OBJECT_STORE="+d.config.ObjectStore)
	}
	if b.admin != "" {
		environ = append(environ, "WAGGLE_ADMIN_LISTEN="+b.admin)
	}
	if b.kafka != "" {
		environ = append(environ, "WAGGLE_KAFKA_LISTEN="+b.kafka, "WAGGLE_KAFKA_ADVERTISE="+b.kafka)
	}
	if b.sqs != "" {
		environ = append(environ, "WAGGLE_SQS_LISTEN="+b.sqs)
	}
	if os.Getenv("WAGGLE_DRAIN_DELAY") == "" {
		environ = append(environ, "WAGGLE_DRAIN_DELAY=0s")
	}
	return b.start(d.config.Program, environ, func(cause string) { d.exits <- exit{b, cause} })
}

// setsListener reports whether a variable opens a listener whose address the cluster may not have chosen.
func setsListener(variable string) bool {
	name, address, _ := strings.Cut(variable, "=")
	names := []string{"WAGGLE_KAFKA_LISTEN", "WAGGLE_SQS_LISTEN", "WAGGLE_ADMIN_LISTEN"}
	return address != "" && slices.Contains(names, name)
}

// allowedHosts returns the variable that limits a broker to loopback names and those that the user has listed.
func allowedHosts(environ []string) string {
	const prefix = "WAGGLE_ALLOWED_HOSTS="
	hosts := []string{"localhost", "*.localhost", "bench"} // the 0.2.0 `waggle bench` sends the last
	for _, variable := range environ {
		if listed, found := strings.CutPrefix(variable, prefix); found {
			hosts = append(hosts, listed)
		}
	}
	return prefix + strings.Join(hosts, ",")
}

// awaitHealthy waits for /health, or for the end of the process, whose log then says why. Ends are left to watch, which hears
// of each once.
func (d *Cluster) awaitHealthy(ctx context.Context, b *brokerProcess) error {
	// A certificate is good for other names than this address, and nothing secret is sent.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	client := &http.Client{Timeout: 2 * time.Second, Transport: transport}
	defer client.CloseIdleConnections()
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, b.url()+"/health", nil)
		if err != nil {
			return err
		}
		if response, err := client.Do(request); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-b.ended():
			return fmt.Errorf("%s exited before it was ready (%s); last line of %s: %s", b.name, b.cause(), b.log, b.lastLine())
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s to become ready; see %s", b.name, b.log)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// watch reports what ends, and starts it again if asked to.
func (d *Cluster) watch(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.postgres.Done():
			if ctx.Err() != nil { // a stop in the middle of a restart leaves it ended
				return nil
			}
			if err := d.postgres.Wait(); err != nil {
				return d.config.DatabaseError(fmt.Errorf("PostgreSQL exited: %w", err))
			}
			return d.config.DatabaseError(errors.New("PostgreSQL was stopped by another process"))
		case <-d.config.Restart:
			if err := d.restartPostgres(ctx); err != nil && ctx.Err() == nil {
				return err
			}
		case <-d.config.Reload:
			d.reloadConnectors()
		case e := <-d.exits:
			if !d.config.Respawn {
				d.say("%s exited (%s); use --respawn to restart brokers automatically", e.broker.name, e.cause)
				continue
			}
			d.say("%s exited (%s); restarting it", e.broker.name, e.cause)
			if err := d.respawn(ctx, e.broker); err != nil && ctx.Err() == nil {
				d.say("%s failed to restart: %v", e.broker.name, err)
			}
		}
	}
}

// reloadConnectors has every running broker read the connectors file again, unless the file is invalid.
func (d *Cluster) reloadConnectors() {
	if _, err := d.config.LoadConnectors(); err != nil {
		d.say("%s was not reloaded:\n%v", d.config.Connectors, err)
		return
	}

	for _, b := range d.brokers {
		b.signal(syscall.SIGHUP)
	}
	d.say("reloading %s; `waggle connector list` shows the result", d.config.Connectors)
}

func (d *Cluster) respawn(ctx context.Context, b *brokerProcess) error {
	// A broker that dies at once must not be started in a tight loop.
	if err := b.backoff.Wait(ctx); err != nil {
		return err
	}
	if err := d.launch(b); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := d.awaitHealthy(ctx, b); err != nil {
		return err
	}
	b.backoff.Reset()
	return d.writeFile(ctx)
}

func (d *Cluster) stop() error {
	if d.postgres == nil {
		return nil
	}
	began := time.Now()
	errs := []error{d.removeFile()}
	for _, b := range d.brokers {
		b.signal(syscall.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	go func() {
		select {
		case <-d.config.Hurry:
			cancel()
		case <-ctx.Done():
		}
	}()
	for _, b := range d.brokers {
		b.await(ctx)
	}
	if d.db != nil {
		d.db.Close()
	}
	errs = append(errs, d.postgres.Stop(ctx))
	d.say("stopped in %.1f s; data is kept in %s", time.Since(began).Seconds(), d.config.Dir)
	return errors.Join(errs...)
}

// writeFile says where everything is, once all of it answers.
func (d *Cluster) writeFile(ctx context.Context) error {
	rows, err := cluster.LiveBrokers(ctx, d.db)
	if err != nil {
		return fmt.Errorf("read registry: %w", err)
	}
	meshes := map[string]string{}
	for _, r := range rows {
		// Rows come by name and start id, and start ids rise: the newest start wins.
		meshes[r.Name] = r.Mesh
	}
	info := clusterInfo{Postgres: d.postgres.URL()}
	if d.config.ObjectStore != "" {
		info.ObjectStore, err = filepath.Abs(d.config.ObjectStore)
		if err != nil {
			return err
		}
	}
	for _, b := range d.brokers {
		one := clusterBroker{Name: b.name, HTTP: b.url(), Mesh: meshes[b.name], PID: b.pid()}
		one.Kafka, one.SQS = b.kafka, b.sqsURL()
		if b.admin != "" {
			one.Admin = "http://" + b.admin
		}
		info.Brokers = append(info.Brokers, one)
	}
	if !d.db.Schema().IsDefault() {
		info.Schema = d.db.Schema().String()
	}
	content, err := json.MarshalIndent(info, "", "  ")
	if err != nil {
		return err
	}
	variables := fmt.Sprintf("export WAGGLE_DATABASE_URL='%s'\nexport WAGGLE_URL='%s'\n",
		info.Postgres, strings.Join(d.urls(), ","))
	if info.Schema != "" {
		variables += "export WAGGLE_SCHEMA=" + info.Schema + "\n"
	}
	// Whoever waits for the cluster waits for the last one.
	return errors.Join(d.replaceFile(envFile, []byte(variables)), d.replaceFile(clusterFile, append(content, '\n')))
}

func (d *Cluster) replaceFile(name string, content []byte) error {
	path := filepath.Join(d.config.Dir, name)
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func (d *Cluster) removeFile() error {
	for _, name := range []string{clusterFile, envFile} {
		if err := os.Remove(filepath.Join(d.config.Dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove old %s: %w", name, err)
		}
	}
	return nil
}

func (d *Cluster) urls() []string {
	var urls []string
	for _, b := range d.brokers {
		urls = append(urls, b.url())
	}
	return urls
}

func (d *Cluster) say(format string, args ...any) {
	fmt.Fprintf(d.config.Say, format+"\n", args...)
}
