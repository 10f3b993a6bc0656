// Package kubernetes_test holds the manifests against the API's own types, against each other, and against the broker's
// settings. It is a module of its own, so that none of this is a dependency of the product.
package kubernetes_test

import (
	"cmp"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// root is the folder of the product.
const root = "../.."

// stopMargin is for the machine: a process that ends on time must not be killed because the node is busy.
const stopMargin = 5 * time.Second

// unroutePatience is how long a cluster may need to take a pod's address out of its Services.
const unroutePatience = 5 * time.Second

// startPatience is when a broker that cannot start has given up: a minute for the database, two for the apply of another
// broker, three for its own.
const startPatience = 6 * time.Minute

// kustomizations are the folders that people apply, and the one they build upon.
var kustomizations = []string{
	"base", "overlays/kafka", "overlays/local", "overlays/production", "overlays/spool", "overlays/sqs",
}

func TestEveryFileBelongsToAKustomization(t *testing.T) {
	t.Parallel()
	var found []string
	require.NoError(t, fs.WalkDir(os.DirFS("."), ".", func(name string, _ fs.DirEntry, err error) error {
		if folder := path.Dir(name); path.Ext(name) == ".yaml" && folder != "examples" {
			found = append(found, name)
		}
		return err
	}))
	var listed []string
	for _, folder := range kustomizations {
		file := path.Join(folder, "kustomization.yaml")
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var k types.Kustomization
		require.NoError(t, k.Unmarshal(text))
		listed = append(listed, file)
		for _, resource := range k.Resources {
			if path.Ext(resource) == ".yaml" {
				listed = append(listed, path.Join(folder, resource))
			}
		}
		for _, patch := range k.Patches {
			listed = append(listed, path.Join(folder, patch.Path))
		}
	}
	require.ElementsMatch(t, found, listed)
}

// manifests are the objects of one kustomization.
type manifests struct {
	pods        []pod
	services    []*corev1.Service
	secrets     []*corev1.Secret
	budgets     []*policyv1.PodDisruptionBudget
	policies    []*networkingv1.NetworkPolicy
	autoscalers []*autoscalingv2.HorizontalPodAutoscaler
}

// pod is what a workload makes.
type pod struct {
	owner     string
	namespace string
	selector  *metav1.LabelSelector
	corev1.PodTemplateSpec
	// deadline is how many seconds a rollout has for it; nil for what is no Deployment.
	deadline *int32
}

// decode refuses fields that the API does not know or that stand there twice.
func decode(t *testing.T, documents ...[]byte) *manifests {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		appsv1.AddToScheme, autoscalingv2.AddToScheme, corev1.AddToScheme, networkingv1.AddToScheme, policyv1.AddToScheme,
	} {
		require.NoError(t, add(scheme))
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	m := &manifests{}
	for _, document := range documents {
		object, _, err := decoder.Decode(document, nil, nil)
		require.NoError(t, err, "%s", document)
		switch o := object.(type) {
		case *appsv1.Deployment:
			m.pods = append(m.pods, pod{o.Name, o.Namespace, o.Spec.Selector, o.Spec.Template, o.Spec.ProgressDeadlineSeconds})
		case *appsv1.StatefulSet:
			m.pods = append(m.pods, pod{o.Name, o.Namespace, o.Spec.Selector, o.Spec.Template, nil})
		case *corev1.Service:
			m.services = append(m.services, o)
		case *corev1.Secret:
			m.secrets = append(m.secrets, o)
		case *policyv1.PodDisruptionBudget:
			m.budgets = append(m.budgets, o)
		case *networkingv1.NetworkPolicy:
			m.policies = append(m.policies, o)
		case *autoscalingv2.HorizontalPodAutoscaler:
			m.autoscalers = append(m.autoscalers, o)
		case *corev1.Namespace:
		default:
			t.Fatalf("%T is not looked at by this test", object)
		}
	}
	return m
}

// build does what `kubectl apply -k` does before it sends anything.
func build(t *testing.T, folder string) *manifests {
	t.Helper()
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), folder)
	require.NoError(t, err)
	var documents [][]byte
	for _, resource := range built.Resources() {
		document, err := resource.AsYAML()
		require.NoError(t, err)
		documents = append(documents, document)
	}
	return decode(t, documents...)
}

// selected is the one pod that a selector means. An empty selector would mean every pod of the namespace, and none means none.
func (m *manifests) selected(t *testing.T, who string, selector *metav1.LabelSelector) *pod {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	require.NoError(t, err)
	var found []*pod
	for i := range m.pods {
		if !s.Empty() && s.Matches(labels.Set(m.pods[i].Labels)) {
			found = append(found, &m.pods[i])
		}
	}
	require.Len(t, found, 1, "pods that %s selects", who)
	return found[0]
}

func (m *manifests) broker(t *testing.T) *pod {
	t.Helper()
	return m.selected(t, "this test", &metav1.LabelSelector{MatchLabels: map[string]string{"app.kubernetes.io/name": "waggle"}})
}

func (p *pod) requirePort(t *testing.T, who string, port intstr.IntOrString, protocol corev1.Protocol) {
	t.Helper()
	require.True(t, slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(offered corev1.ContainerPort) bool {
			same := port.StrVal == offered.Name && port.Type == intstr.String || port.Type == intstr.Int && port.IntVal == offered.ContainerPort
			return same && orTCP(offered.Protocol) == orTCP(protocol)
		})
	}), "%s sends to port %s, %s, which %s has not", who, &port, orTCP(protocol), p.owner)
}

func orTCP(protocol corev1.Protocol) corev1.Protocol {
	if protocol == "" {
		return corev1.ProtocolTCP
	}
	return protocol
}

func TestManifestsFitEachOther(t *testing.T) {
	t.Parallel()
	for _, folder := range kustomizations {
		t.Run(folder, func(t *testing.T) {
			t.Parallel()
			m := build(t, folder)
			require.NotEmpty(t, m.pods)
			for _, p := range m.pods {
				require.Equal(t, p.owner, m.selected(t, p.owner, p.selector).owner)
				m.checkNeighbours(t, p)
				m.checkSecrets(t, p)
			}
			require.NotEmpty(t, m.services)
			for _, s := range m.services {
				target := m.selected(t, s.Name, &metav1.LabelSelector{MatchLabels: s.Spec.Selector})
				for _, port := range s.Spec.Ports {
					target.requirePort(t, s.Name, port.TargetPort, port.Protocol)
				}
			}
			require.NotEmpty(t, m.budgets)
			for _, b := range m.budgets {
				require.Equal(t, "waggle", m.selected(t, b.Name, b.Spec.Selector).owner)
			}
			require.NotEmpty(t, m.policies)
			for _, policy := range m.policies {
				m.checkPolicy(t, policy)
			}
		})
	}
}

// checkNeighbours holds that a pod keeps away from its own kind, not from nobody.
func (m *manifests) checkNeighbours(t *testing.T, p pod) {
	t.Helper()
	for _, constraint := range p.Spec.TopologySpreadConstraints {
		require.Equal(t, p.owner, m.selected(t, p.owner, constraint.LabelSelector).owner)
	}
	if p.Spec.Affinity == nil {
		return
	}
	terms := slices.Clone(p.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
	for _, preferred := range p.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		terms = append(terms, preferred.PodAffinityTerm)
	}
	require.Len(t, terms, 1, "a patch adds to the base, or takes its place")
	require.Equal(t, p.owner, m.selected(t, p.owner, terms[0].LabelSelector).owner)
}

// checkSecrets finds each Secret that is referred to: among the manifests, or as the one that people are told to make.
func (m *manifests) checkSecrets(t *testing.T, p pod) {
	t.Helper()
	for _, c := range p.Spec.Containers {
		for _, variable := range c.Env {
			if variable.ValueFrom == nil || variable.ValueFrom.SecretKeyRef == nil {
				continue
			}
			reference := variable.ValueFrom.SecretKeyRef
			if len(m.secrets) == 0 {
				require.Contains(t, read(t, root+"/docs/operate/kubernetes.md"),
					fmt.Sprintf("create secret generic %s --from-literal=%s=", reference.Name, reference.Key))
				continue
			}
			require.True(t, slices.ContainsFunc(m.secrets, func(s *corev1.Secret) bool {
				return s.Name == reference.Name && len(s.Data[reference.Key]) > 0
			}), "%s of %s refers to %s/%s, which nobody makes", variable.Name, p.owner, reference.Name, reference.Key)
		}
	}
}

// checkPolicy holds that a policy opens each port of its pod, and no other.
func (m *manifests) checkPolicy(t *testing.T, policy *networkingv1.NetworkPolicy) {
	t.Helper()
	target := m.selected(t, policy.Name, &policy.Spec.PodSelector)
	open := 0
	for _, rule := range policy.Spec.Ingress {
		for _, port := range rule.Ports {
			open++
			target.requirePort(t, policy.Name, *port.Port, *orDefault(port.Protocol))
		}
	}
	ports := 0
	for _, c := range target.Spec.Containers {
		ports += len(c.Ports)
	}
	require.Equal(t, ports, open, "a port that nobody reaches")
}

func orDefault(protocol *corev1.Protocol) *corev1.Protocol {
	if protocol == nil {
		return new(corev1.Protocol)
	}
	return protocol
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.FromSlash(name))
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}

// compile makes the program of which the manifests speak.
func compile(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "waggle")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", program, ".")
	build.Dir = root
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}

func TestBrokersAreRunAsTheirSettingsSay(t *testing.T) {
	t.Parallel()
	program := compile(t)
	version := read(t, root+"/version.txt")

	for _, folder := range kustomizations {
		t.Run(folder, func(t *testing.T) {
			t.Parallel()
			m := build(t, folder)
			p := m.broker(t)
			require.Len(t, p.Spec.Containers, 1)
			c := p.Spec.Containers[0]
			require.Regexp(t, `(^|/)waggle:`+regexp.QuoteMeta(version)+`$`, c.Image)

			environment := m.environment(t, c)
			check := exec.Command(program, append(slices.Clone(c.Args), "--check")...)
			check.Env = environment
			out, err := check.CombinedOutput()
			require.NoError(t, err, "%s", out)

			// What listens where is in the reference of flags, which is printed by the program.
			guide := read(t, root+"/docs/reference/flags.md")
			p.requirePort(t, "a client", defaultPort(t, guide, "listen"), corev1.ProtocolTCP)
			for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
				p.requirePort(t, "a peer", defaultPort(t, guide, "mesh-listen"), protocol)
			}

			host, port, err := net.SplitHostPort(value(environment, "WAGGLE_MESH_JOIN"))
			require.NoError(t, err)
			require.True(t, slices.ContainsFunc(m.services, func(s *corev1.Service) bool {
				return s.Name == host && s.Spec.PublishNotReadyAddresses && fmt.Sprint(s.Spec.Ports[0].Port) == port
			}), "brokers join %s:%s, which no Service offers", host, port)

			require.NotNil(t, c.Lifecycle)
			require.NotNil(t, c.Lifecycle.PreStop.Sleep, "the image has nothing to execute but the broker")
			preStop := time.Duration(c.Lifecycle.PreStop.Sleep.Seconds) * time.Second
			require.GreaterOrEqual(t, preStop, unroutePatience)
			drainDelay, err := time.ParseDuration(cmp.Or(value(environment, "WAGGLE_DRAIN_DELAY"), defaultOf(t, guide, "drain-delay")))
			require.NoError(t, err)
			require.GreaterOrEqual(t, time.Duration(*p.Spec.TerminationGracePeriodSeconds)*time.Second,
				preStop+drainDelay+patience(t, "resignPatience")+patience(t, "stopPatience")+stopMargin, "brokers are killed before they have stopped")
			if folder != "overlays/spool" { // a StatefulSet has no deadline
				require.Greater(t, time.Duration(*p.deadline)*time.Second, startPatience, "a slow start is reported as a failed rollout")
			}
			require.Equal(t, "/health/live", c.LivenessProbe.HTTPGet.Path, "a broker is not restarted because of the database")
			require.Equal(t, "/health/ready", c.ReadinessProbe.HTTPGet.Path)
			for _, probe := range []*corev1.Probe{c.LivenessProbe, c.ReadinessProbe} {
				p.requirePort(t, "a probe", probe.HTTPGet.Port, corev1.ProtocolTCP)
			}

			var limit int64
			_, err = fmt.Sscanf(value(environment, "GOMEMLIMIT"), "%dMiB", &limit)
			require.NoError(t, err)
			require.Less(t, limit<<20, c.Resources.Limits.Memory().Value())
		})
	}
}

// environment is what a container of this cluster would get.
func (m *manifests) environment(t *testing.T, c corev1.Container) []string {
	t.Helper()
	fields := map[string]string{"metadata.name": "waggle-7c9d5b6f8-x2x4z", "status.podIP": "fd00:10:244::5"}
	secrets := map[string]string{"uri": "postgres://waggle:secret@db.example.com/waggle", "secret": "long and random", "token": "a.b.c"}
	var environment []string
	for _, variable := range c.Env {
		text := variable.Value
		if from := variable.ValueFrom; from != nil && from.FieldRef != nil {
			text = fields[from.FieldRef.FieldPath]
		} else if from != nil {
			text = secrets[from.SecretKeyRef.Key]
			for _, s := range m.secrets {
				text = string(s.Data[from.SecretKeyRef.Key])
			}
		}
		require.NotEmpty(t, text, variable.Name)
		environment = append(environment, variable.Name+"="+text)
	}
	return environment
}

func value(environment []string, name string) string {
	for _, entry := range environment {
		if text, found := strings.CutPrefix(entry, name+"="); found {
			return text
		}
	}
	return ""
}

func defaultPort(t *testing.T, guide, flag string) intstr.IntOrString {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `--" + flag + "` .*:(\\d+)\\b").FindStringSubmatch(guide)
	require.NotNil(t, row, flag)
	return intstr.Parse(row[1])
}

// defaultOf reads the third column of the settings.
func defaultOf(t *testing.T, guide, flag string) string {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `--" + flag + "` \\|[^|]*\\| `([^`]+)` \\|").FindStringSubmatch(guide)
	require.NotNil(t, row, flag)
	return row[1]
}

// patience reads one of the bounds of a stop where the broker has it; this module does not import the product.
func patience(t *testing.T, name string) time.Duration {
	t.Helper()
	source := read(t, root+"/node/stop.go")
	line := regexp.MustCompile(`\b` + name + ` += (\d+) \* time\.Second\n`).FindStringSubmatch(source)
	require.NotNil(t, line, name)
	seconds, err := time.ParseDuration(line[1] + "s")
	require.NoError(t, err)
	return seconds
}

// The types that manifests are decoded into are those of the oldest version that the guide promises.
func TestTheGuideNamesTheOldestKubernetes(t *testing.T) {
	t.Parallel()
	api := regexp.MustCompile(`k8s\.io/api v0\.(\d+)\.`).FindStringSubmatch(read(t, "go.mod"))
	require.NotNil(t, api)
	require.Contains(t, read(t, root+"/docs/operate/kubernetes.md"), "Kubernetes 1."+api[1]+" and newer")
}

var appliedFolder = regexp.MustCompile(`kubectl apply -k deploy/kubernetes/(\S+)`)

func TestTheGuideAppliesWhatIsThere(t *testing.T) {
	t.Parallel()
	guide := read(t, root+"/docs/operate/kubernetes.md")
	require.Contains(t, guide, "kind load docker-image waggle:"+read(t, root+"/version.txt")+"\n")
	named := appliedFolder.FindAllStringSubmatch(read(t, root+"/docs/reference/deployment.md"), -1)
	require.NotEmpty(t, named)
	for _, m := range named {
		require.Contains(t, kustomizations, m[1])
	}
}
