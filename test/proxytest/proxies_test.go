package proxytest_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// proxy describes how to run a proxy. In its texts, @DIR@, @LISTEN@, @PORT@ and @BROKER@ stand for the test's values.
type proxy struct {
	program, arguments string
	// files maps the names of files in @DIR@ to their contents.
	files map[string]string
	// prefix is the path under which the proxy serves the broker.
	prefix string
}

const nginxFrame = `daemon off; master_process off; pid @DIR@/pid;
events {}
http {
	access_log off;
	client_body_temp_path @DIR@; proxy_temp_path @DIR@;
	fastcgi_temp_path @DIR@; uwsgi_temp_path @DIR@; scgi_temp_path @DIR@;
	server {
		listen @LISTEN@;
		%s
	}
}`

const apacheFrame = `ServerName localhost
Listen @LISTEN@
PidFile @DIR@/pid
ErrorLog @DIR@/log
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule proxy_module /usr/lib/apache2/modules/mod_proxy.so
LoadModule proxy_http_module /usr/lib/apache2/modules/mod_proxy_http.so
<VirtualHost *>
%s
</VirtualHost>`

const haproxyFrame = `listen waggle
bind @LISTEN@
mode http
%s`

const caddyFrame = `{
	admin off
	auto_https off
}
:@PORT@ {
	bind 127.0.0.1
	%s
}`

// documentedProxies returns the snippets of the manual and the HTTP configurations in deploy/haproxy.
func documentedProxies(t *testing.T) map[string]proxy {
	page := readFile(t, "docs/operate/dashboard.md")
	_, section, _ := strings.Cut(page, "## Behind a proxy")
	snippets := map[string]string{}
	for _, match := range regexp.MustCompile("(?s)```\\w+\n(# (\\w+).*?)```").FindAllStringSubmatch(section, -1) {
		snippets[match[2]] = strings.ReplaceAll(match[1], "127.0.0.1:6632", "@BROKER@")
	}
	framed := func(frame, name string) map[string]string {
		require.Contains(t, snippets, name)
		return map[string]string{"config": fmt.Sprintf(frame, snippets[name])}
	}

	const haproxyArguments = "-db -n 100 -f @DIR@/config"
	traefikArguments := "--global.checkNewVersion=false --global.sendAnonymousUsage=false " +
		"--providers.file.filename=@DIR@/config.yml --entryPoints.web.address=@LISTEN@ " +
		strings.Join(regexp.MustCompile(`--entryPoints\S+`).FindAllString(snippets["Traefik"], -1), " ")
	proxies := map[string]proxy{
		"nginx":   {"nginx", "-e stderr -c @DIR@/config", framed(nginxFrame, "nginx"), "/waggle"},
		"Apache":  {"apache2", "-X -d @DIR@ -f @DIR@/config", framed(apacheFrame, "Apache"), "/waggle"},
		"HAProxy": {"haproxy", haproxyArguments, framed(haproxyFrame, "HAProxy"), "/waggle"},
		"Caddy":   {"caddy", "run --adapter caddyfile --config @DIR@/config", framed(caddyFrame, "Caddy"), "/waggle"},
		"Traefik": {"traefik", traefikArguments, map[string]string{"config.yml": snippets["Traefik"]}, "/waggle"},
	}
	require.Len(t, snippets, len(proxies), "every snippet needs a test")

	for _, name := range []string{"haproxy.cfg", "tenants.cfg"} {
		files := map[string]string{"config": deployedHAProxy(t, name), "tenants.map": ""}
		proxies[name] = proxy{"haproxy", haproxyArguments, files, ""}
	}
	return proxies
}

// deployedHAProxy returns a file of deploy/haproxy with the test's addresses, and without name resolution.
func deployedHAProxy(t *testing.T, name string) string {
	config := readFile(t, "deploy/haproxy/"+name)
	for pattern, replacement := range map[string]string{
		`bind :6632`:                       "bind @LISTEN@",
		`/etc/haproxy`:                     "@DIR@",
		`\w+\.example\.com:6632`:           "@BROKER@",
		`server-template .*`:               "server broker @BROKER@",
		`(?m)^resolvers engine\n(.+\n)+`:   "",
		` resolvers engine init-addr none`: "",
	} {
		config = regexp.MustCompile(pattern).ReplaceAllString(config, replacement)
	}
	return config
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(testkit.Path(t, name))
	require.NoError(t, err)
	return string(text)
}

// findProgram skips the test if the program is missing, unless WAGGLE_TEST_PROXIES is set.
func findProgram(t *testing.T, name string) string {
	longtest.SkipIfShort(t)
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	require.Empty(t, os.Getenv("WAGGLE_TEST_PROXIES"), "%s is not installed", name)
	t.Skipf("SKIPPED: %s is not installed; run 'make test-proxies'", name)
	return ""
}

// start runs the proxy in front of a server, and returns the URL under which it serves that.
func (p proxy) start(t *testing.T, serverURL string) string {
	program := findProgram(t, p.program)
	dir := t.TempDir()
	listen := testkit.FreeAddress(t)
	_, port, _ := strings.Cut(listen, ":")
	server := strings.TrimPrefix(serverURL, "http://")
	values := strings.NewReplacer("@DIR@", dir, "@LISTEN@", listen, "@PORT@", port, "@BROKER@", server)
	for name, content := range p.files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(values.Replace(content)), 0o600))
	}

	arguments := strings.Fields(values.Replace(p.arguments))
	process := testkit.StartProgram(t, program, []string{"HOME=" + dir}, nil, arguments...)
	if p.program == "varnishd" { // it must stop its child process
		t.Cleanup(func() {
			process.Signal(syscall.SIGTERM)
			process.ExitCode(t, testkit.Timeout)
		})
	}

	url := "http://" + listen + p.prefix
	testkit.Eventually(t, p.program+" serves", func() bool {
		select {
		case <-process.Done:
			t.Fatalf("%s has ended: %s", p.program, process.Log)
		default:
		}
		got, _ := testkit.TryCall(t.Context(), http.MethodGet, url+"/health/live", "")
		return got.Status == http.StatusOK
	})
	return url
}
