package kubernetes_test

import (
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func examples(t *testing.T) *manifests {
	t.Helper()
	files, err := filepath.Glob("examples/*.yaml")
	require.NoError(t, err)
	var documents [][]byte
	for _, file := range files {
		documents = append(documents, []byte(read(t, file)))
	}
	return decode(t, documents...)
}

func TestTheAutoscalerFollowsWhatBrokersExport(t *testing.T) {
	t.Parallel()
	m := examples(t)
	require.Len(t, m.autoscalers, 1)
	require.Equal(t, m.pods[0].owner, m.autoscalers[0].Spec.ScaleTargetRef.Name)
	require.Equal(t, m.pods[0].namespace, m.autoscalers[0].Namespace)
	for _, metric := range m.autoscalers[0].Spec.Metrics {
		require.Contains(t, read(t, root+"/docs/reference/metrics.md"), "| `"+metric.External.Metric.Name+"` |")
	}
}

// What an example's client needs, it has: a command that exists, an address, a way through the policy, and a token.
func TestTheConsumerGetsInInProduction(t *testing.T) {
	t.Parallel()
	m, brokers := examples(t), build(t, "overlays/production")
	require.Len(t, m.pods, 1)
	p := m.pods[0]
	require.Equal(t, p.owner, m.selected(t, p.owner, p.selector).owner)
	m.checkSecrets(t, p)
	c := p.Spec.Containers[0]
	require.Equal(t, brokers.broker(t).Spec.Containers[0].Image, c.Image)

	environment := m.environment(t, c)
	command := exec.Command(compile(t), append(slices.Clone(c.Args), "--help")...) // wrong flags are refused before
	command.Env = environment
	out, err := command.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NotEmpty(t, value(environment, "WAGGLE_TOKEN"))

	address, err := url.Parse(value(environment, "WAGGLE_URL"))
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(brokers.services, func(s *corev1.Service) bool {
		return address.Host == s.Name+"."+s.Namespace+":6632" && s.Spec.Ports[0].Port == http.number
	}), "%s is no Service", address)
	require.True(t, brokers.passes(t, networkingv1.PolicyTypeIngress, brokers.broker(t).Labels, in("waggle", labels.Set(p.Labels)), http))
}

func TestBrokersInProductionAskForTokens(t *testing.T) {
	t.Parallel()
	m := build(t, "overlays/production")
	c := m.broker(t).Spec.Containers[0]
	require.Equal(t, "true", value(m.environment(t, c), "WAGGLE_JWT_ENABLED"))
	secret := slices.IndexFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == "WAGGLE_JWT_SECRET" })
	require.NotNil(t, c.Env[secret].ValueFrom.SecretKeyRef, "a secret in a manifest is none")
}

// Clusters may refuse other pods: these are the rules called "restricted" in the Pod Security Standards.
func TestPodsAreRestricted(t *testing.T) {
	t.Parallel()
	for _, p := range []*pod{build(t, "overlays/production").broker(t), &examples(t).pods[0]} {
		whole := p.Spec.SecurityContext
		require.NotNil(t, whole, p.owner)
		require.Equal(t, new(true), whole.RunAsNonRoot, p.owner)
		require.Equal(t, &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}, whole.SeccompProfile, p.owner)
		for _, c := range p.Spec.Containers {
			require.NotNil(t, c.SecurityContext, p.owner)
			require.Equal(t, new(false), c.SecurityContext.AllowPrivilegeEscalation, p.owner)
			require.Equal(t, &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}, c.SecurityContext.Capabilities, p.owner)
		}
	}
}
