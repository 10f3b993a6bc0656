package repotest_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"waggle/cli"
	"waggle/internal/testkit/longtest"
)

// document is a page that people read.
type document struct {
	path string
	text string
}

func documents(t *testing.T) []document {
	t.Helper()
	paths := []string{
		"README.md", "CHANGELOG.md", "clients/typescript/README.md", "clients/python/README.md",
		"examples/polyglot/README.md", "examples/review/README.md",
	}
	err := fs.WalkDir(os.DirFS("."), "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			paths = append(paths, name)
		}
		return err
	})
	require.NoError(t, err)
	pages := make([]document, len(paths))
	for i, name := range paths {
		pages[i] = document{name, readFile(t, name)}
	}
	return pages
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.FromSlash(name))
	require.NoError(t, err)
	return string(text)
}

var fence = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// shellBlocks are the fenced blocks of a document that a reader would type.
func (d *document) shellBlocks() []string {
	var blocks []string
	for _, m := range fence.FindAllStringSubmatch(d.text, -1) {
		if m[1] == "sh" {
			blocks = append(blocks, m[2])
		}
	}
	return blocks
}

// prose is the document without its fenced blocks.
func (d *document) prose() string { return fence.ReplaceAllString(d.text, "") }

// shellCommands cuts a block into commands of words. It knows as much of the shell as the documents use.
func shellCommands(block string) [][]string {
	block = strings.ReplaceAll(block, "\\\n", " ")
	var commands [][]string
	var words []string
	var word strings.Builder
	quote, inWord := rune(0), false
	for line := range strings.Lines(block) {
		endWord := func() {
			if inWord {
				words = append(words, word.String())
			}
			word.Reset()
			inWord = false
		}
		endCommand := func() {
			endWord()
			if len(words) > 0 {
				commands = append(commands, words)
			}
			words = nil
		}
	scan:
		for _, c := range strings.TrimSpace(line) {
			switch {
			case quote != 0 && c == quote:
				quote = 0
			case quote != 0:
				word.WriteRune(c)
			case c == '\'' || c == '"':
				quote, inWord = c, true
			case c == '#' && !inWord:
				break scan
			case c == ' ' || c == '\t':
				endWord()
			case c == '|' || c == ';':
				endCommand()
			default:
				word.WriteRune(c)
				inWord = true
			}
		}
		if quote == 0 { // quoted text continues on the next line
			endCommand()
		}
	}
	return commands
}

// withoutRedirections drops `< file` and `> file`.
func withoutRedirections(words []string) []string {
	var kept []string
	for i := 0; i < len(words); i++ {
		if words[i] == "<" || words[i] == ">" {
			i++
			continue
		}
		kept = append(kept, words[i])
	}
	return kept
}

// plainCommands are those of the documents that this test only lets pass; a new one is added here with open eyes.
var plainCommands = []string{
	".", "awk", "aws", "cd", "celery", "curl", "docker", "echo", "export", "kcat", "printf", "sed", "wc",
	"node", "npm", "pip", "python",
	"java", "deploy/dev/ensure-kafka-java.sh", "bin/connect-mirror-maker.sh", "bin/kafka-consumer-groups.sh",
}

var assignment = regexp.MustCompile(`^[A-Z_]+=`)

func TestCommandsInTheDocumentsAreWellFormed(t *testing.T) {
	t.Parallel()
	seen := 0
	for _, page := range documents(t) {
		for _, block := range page.shellBlocks() {
			for _, words := range shellCommands(block) {
				seen++
				words = withoutRedirections(words)
				problem := ""
				switch name := words[0]; {
				case name == "bin/waggle" || name == "waggle":
					problem = parseWaggle(words[1:])
				case name == "make":
					problem = findTarget(t, words[1])
				case name == "go" && words[1] == "test":
					problem = findGoTest(t, words[2:])
				case slices.Contains(plainCommands, name) || strings.Contains(name, "=$("):
				case len(words) == 1 && assignment.MatchString(name):
				default:
					problem = "a command that this test does not know"
				}
				if problem != "" {
					t.Errorf("%s: %s: %s", page.path, strings.Join(words, " "), problem)
				}
			}
		}
	}
	require.Greater(t, seen, 20)
}

// waggleParser is built once, because that is slow. Parsing changes its values, and needs waggleParserMu.
var (
	waggleParser = sync.OnceValue(func() *kong.Kong {
		return kong.Must(&cli.CLI{}, kong.Name("waggle"), kong.Exit(func(int) {}), kong.Writers(io.Discard, io.Discard))
	})
	waggleParserMu sync.Mutex
)

func parseWaggle(args []string) string {
	waggleParserMu.Lock()
	defer waggleParserMu.Unlock()

	// kong remembers which values an earlier command line has set, and would not miss a required one.
	parser := waggleParser()
	err := kong.Visit(parser.Model, func(node kong.Visitable, next kong.Next) error {
		if value, ok := node.(*kong.Value); ok {
			value.Set = false
		}
		return next(nil)
	})
	if err == nil {
		_, err = parser.Parse(args)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func findTarget(t *testing.T, target string) string {
	if !slices.Contains(makeTargets(t), target) {
		return "no such target"
	}
	return ""
}

// findGoTest checks the folder, and that each pattern means something there.
func findGoTest(t *testing.T, args []string) string {
	folder := strings.TrimPrefix(args[len(args)-1], "./")
	if args[0] == "-C" {
		folder = path.Join(args[1], folder)
	}
	names := testNames(t, folder)
	if len(names) == 0 {
		return "no tests in " + folder
	}
	for i, arg := range args {
		if arg != "-bench" && (arg != "-run" || args[i+1] == "xxx") {
			continue
		}
		pattern := regexp.MustCompile(args[i+1])
		if !slices.ContainsFunc(names, pattern.MatchString) {
			return "nothing is called " + args[i+1]
		}
	}
	return ""
}

var (
	declaredTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)
	namedTest    = regexp.MustCompile("`((?:[a-z]+/)*[a-z0-9]+)\\.((?:Test|Fuzz|Benchmark)\\w+)(?:/([^`]+))?`")
	unplacedTest = regexp.MustCompile("`((?:Test|Fuzz|Benchmark)\\w{4,})`")
)

func testSources(t *testing.T, folder string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(filepath.FromSlash(folder), "*_test.go"))
	require.NoError(t, err)
	var all strings.Builder
	for _, file := range files {
		all.WriteString(readFile(t, file))
	}
	return all.String()
}

func testNames(t *testing.T, folder string) []string {
	t.Helper()
	var names []string
	for line := range strings.Lines(testSources(t, folder)) {
		if !strings.HasPrefix(line, "func ") { // far cheaper than the regular expression
			continue
		}
		if m := declaredTest.FindStringSubmatch(line); m != nil {
			names = append(names, m[1])
		}
	}
	return names
}

func TestTestsNamedInTheDocumentsExist(t *testing.T) {
	t.Parallel()
	seen := 0
	for _, page := range documents(t) {
		for _, m := range namedTest.FindAllStringSubmatch(page.prose(), -1) {
			seen++
			folder, name, sub := m[1], m[2], m[3]
			if !slices.Contains(testNames(t, folder), name) {
				t.Errorf("%s names %s.%s, which does not exist", page.path, folder, name)
			}
			if sub != "" && !strings.Contains(testSources(t, folder), `"`+sub+`"`) {
				t.Errorf("%s names %s.%s/%s, whose last part does not exist", page.path, folder, name, sub)
			}
		}
		for _, m := range unplacedTest.FindAllStringSubmatch(page.prose(), -1) {
			if !slices.Contains(testNames(t, "test/repotest"), m[1]) {
				t.Errorf("%s names %s without its folder", page.path, m[1])
			}
		}
	}
	require.Greater(t, seen, 30)
}

// Every promise stands beside a test.
func TestEveryGuaranteeNamesATest(t *testing.T) {
	t.Parallel()
	for line := range strings.Lines(readFile(t, "docs/reference/guarantees.md")) {
		if strings.HasPrefix(line, "| **") {
			require.Regexp(t, namedTest, line)
		}
	}
}

var (
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	backticks = regexp.MustCompile("`[^`\n]+`")
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	namedFile = regexp.MustCompile("`([a-z_]+(?:/[a-z0-9_.-]+)+\\.(?:go|sql|md))`")
	unsafe    = regexp.MustCompile(`[^a-z0-9 -]`)
)

// anchors are the headings of a page as the renderers of Markdown name them.
func anchors(text string) []string {
	var names []string
	for _, m := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		names = append(names, strings.ReplaceAll(unsafe.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

func TestLinksInTheDocumentsLeadSomewhere(t *testing.T) {
	t.Parallel()
	for _, page := range documents(t) {
		// Code such as f[T](x) is not a link.
		text := backticks.ReplaceAllString(page.prose(), "")
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target, anchor, _ := strings.Cut(m[1], "#")
			file := page.path
			if target != "" {
				file = path.Join(path.Dir(page.path), target)
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s links to %s: %v", page.path, m[1], err)
			} else if anchor != "" && !slices.Contains(anchors(readFile(t, file)), anchor) {
				t.Errorf("%s links to %s, which has no such heading", page.path, m[1])
			}
		}
		for _, m := range namedFile.FindAllStringSubmatch(page.prose(), -1) {
			if _, err := os.Stat(m[1]); err != nil {
				t.Errorf("%s names %s: %v", page.path, m[1], err)
			}
		}
	}
}

// The top of the README is what people see before they scroll.
func TestTheReadmeBeginsWithOneScreen(t *testing.T) {
	t.Parallel()
	top, _, found := strings.Cut(readFile(t, "README.md"), "\n---\n")
	require.True(t, found)
	require.Less(t, strings.Count(top, "\n"), 50)
}

// devCluster is `waggle dev`, run by this test binary.
type devCluster struct {
	// folder is what a reader's clone looks like: bin/waggle, .waggle.
	folder  string
	brokers []string
	// sqs holds the URL of each broker's SQS listener.
	sqs []string
}

func startDevCluster(t *testing.T) *devCluster {
	t.Helper()
	program, err := os.Executable()
	require.NoError(t, err)
	c := &devCluster{folder: t.TempDir()}
	t.Cleanup(func() {
		if t.Failed() {
			c.showLogs(t)
		}
	})
	require.NoError(t, os.Mkdir(filepath.Join(c.folder, "bin"), 0o755))
	script := fmt.Sprintf("#!/bin/sh\n%s=1 exec %q \"$@\"\n", asProgram, program)
	require.NoError(t, os.WriteFile(filepath.Join(c.folder, "bin", "waggle"), []byte(script), 0o755))

	// Only a broker with a transform exports the metric of transforms.
	connectors := filepath.Join(t.TempDir(), "connectors.yaml")
	const unusedSource = "sources: {unused: {type: http, queue: unused, transform: $}}"
	require.NoError(t, os.WriteFile(connectors, []byte(unusedSource), 0o600))

	dev := exec.Command(filepath.Join(c.folder, "bin", "waggle"), "dev", "--port", "0", "--kafka", "--sqs",
		"--connectors", connectors, "--object-store", t.TempDir())
	dev.Dir = c.folder
	dev.Env = cleanEnvironment()
	var complaints bytes.Buffer
	dev.Stderr = &complaints
	out, err := dev.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, dev.Start())
	t.Cleanup(func() {
		_ = dev.Process.Signal(syscall.SIGTERM)
		_, _ = io.Copy(io.Discard, out)
		if err := dev.Wait(); err != nil {
			t.Errorf("waggle dev did not end well: %v\n%s", err, complaints.String())
		}
	})
	first, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, "%s", &complaints)
	require.Contains(t, first, "ready")

	var info struct {
		Brokers []struct {
			HTTP string `json:"http"`
			SQS  string `json:"sqs"`
		} `json:"brokers"`
	}
	require.NoError(t, json.Unmarshal([]byte(readFile(t, filepath.Join(c.folder, ".waggle", "cluster.json"))), &info))
	for _, b := range info.Brokers {
		c.brokers = append(c.brokers, b.HTTP)
		c.sqs = append(c.sqs, b.SQS)
	}
	require.Len(t, c.brokers, 3)
	return c
}

// showLogs says what the brokers said, above the level of everyday life.
func (c *devCluster) showLogs(t *testing.T) {
	logs, _ := filepath.Glob(filepath.Join(c.folder, ".waggle", "broker-*.log"))
	for _, name := range logs {
		for line := range strings.Lines(readFile(t, name)) {
			if !strings.Contains(line, `"level":"info"`) {
				t.Logf("%s: %s", filepath.Base(name), strings.TrimSpace(line))
			}
		}
	}
}

// cleanEnvironment is ours without what would change how waggle behaves.
func cleanEnvironment() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return strings.HasPrefix(name, "WAGGLE_") || strings.HasPrefix(name, "QUEEN_") || strings.HasPrefix(name, "JWT_") || strings.HasPrefix(name, "PG") ||
			slices.Contains([]string{"DATABASE_URL", "PORT", "RETENTION_INTERVAL", "DEFAULT_SUBSCRIPTION_MODE"}, name)
	})
}

// run types a block as a reader would, with this cluster's ports in place of the usual ones.
func (c *devCluster) run(t *testing.T, block string) string {
	t.Helper()
	for i, usual := range []string{"127.0.0.1:6632", "127.0.0.1:6633", "127.0.0.1:6634"} {
		block = strings.ReplaceAll(block, usual, strings.TrimPrefix(c.brokers[i], "http://"))
	}
	for i, usual := range []string{"127.0.0.1:9324", "127.0.0.1:9325", "127.0.0.1:9326"} {
		block = strings.ReplaceAll(block, usual, strings.TrimPrefix(c.sqs[i], "http://"))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// To curl every answer is a success; here its code goes to standard error as well.
	shell := exec.CommandContext(ctx, "sh", "-euc", `curl() { command curl -w '%{stderr}\nHTTP %{http_code}\n' "$@"; }`+"\n"+block)
	shell.Dir = c.folder
	shell.Env = append(cleanEnvironment(), "WAGGLE_URL="+c.brokers[0])
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s\n%s", block, out)
	require.NotRegexp(t, unexpectedStatus, string(out), block)
	return string(out)
}

// unexpectedStatus is what no documented call is answered with; one of them shows a 409.
var unexpectedStatus = regexp.MustCompile(`(?m)^HTTP (000|40[0-8]|4[1-9]\d|5\d\d)$`)

// executed are the documents whose blocks are run, in this order, against one cluster. Commands that take a machine for
// themselves or a container engine, run other tests, or start one more broker, are only parsed.
var executed = []string{
	"README.md", "docs/internals/mesh.md", "docs/internals/leader.md", "docs/reference/compatibility.md",
	"docs/guides/consumers.md", "docs/guides/jobs.md", "docs/reference/job-routes.md", "docs/guides/filters.md",
	"docs/operate/audit.md", "docs/operate/mesh-keys.md", "docs/reference/task-routes.md",
}

var notExecuted = regexp.MustCompile(`(?m)^(make|go test|docker|bin/waggle (serve|bench)) `)

func TestTheDocumentsRunAsWritten(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("LEFT OUT: the documents are not run, because there is no curl")
	}
	c := startDevCluster(t)
	for _, name := range pagesWithResponses {
		t.Run(path.Base(name), func(t *testing.T) { requireResponsesAsShown(t, c, name) })
	}

	// Brokers cache some metrics, so this comes before the pages that scrape them.
	c.run(t, metricsWorkload)

	outputs := map[string]string{}
	for _, name := range executed {
		page := document{name, readFile(t, name)}
		for _, block := range page.shellBlocks() {
			if !notExecuted.MatchString(block) {
				outputs[name] += c.run(t, block)
			}
		}
	}
	readme := outputs["README.md"]
	for _, expected := range []string{
		`"status":"queued"`, `"data":{"n":1}`,
	} {
		require.Contains(t, readme, expected)
	}
	require.Contains(t, outputs["docs/guides/jobs.md"], `"template":"welcome"`)
	require.Contains(t, outputs["docs/reference/job-routes.md"], `"result":{"pages":12}`)
	require.Contains(t, outputs["docs/guides/filters.md"], `"amount":2500`)
	require.NotContains(t, outputs["docs/guides/filters.md"], `"amount":40`)
	requireFeaturePagesRun(t, c)

	requireMetricsAreDocumented(t, c)
	requireExpressionsHaveMetrics(t, c)
}
