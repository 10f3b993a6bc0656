package kubernetes_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// place is where the other end of a broker's connection stands: the labels of its pod and of its namespace.
type place struct{ pod, namespace labels.Set }

func in(namespace string, pod labels.Set) place {
	return place{pod, labels.Set{corev1.LabelMetadataName: namespace}}
}

// port of a connection.
type port struct {
	number   int32
	protocol corev1.Protocol
}

var (
	http     = port{6632, corev1.ProtocolTCP}
	meshTCP  = port{6633, corev1.ProtocolTCP}
	meshUDP  = port{6633, corev1.ProtocolUDP}
	postgres = port{5432, corev1.ProtocolTCP}
	dnsTCP   = port{53, corev1.ProtocolTCP}
	dnsUDP   = port{53, corev1.ProtocolUDP}
	https    = port{443, corev1.ProtocolTCP}
	allPorts = []port{http, meshTCP, meshUDP, postgres, dnsTCP, dnsUDP, https}
)

// passes says whether a connection of a broker is let through. As the API has it, policies only add to each other: a pod
// that none of them is for is open, and any other takes what one rule allows.
func (m *manifests) passes(t *testing.T, direction networkingv1.PolicyType, broker labels.Set, other place, through port) bool {
	t.Helper()
	open := true
	for _, policy := range m.policies {
		if !matches(t, &policy.Spec.PodSelector, broker) || !slices.Contains(policy.Spec.PolicyTypes, direction) {
			continue
		}
		open = false
		for _, rule := range rules(policy, direction) {
			if rule.means(t, policy.Namespace, other) && rule.opens(through) {
				return true
			}
		}
	}
	return open
}

// rule is what those of both directions have in common.
type rule struct {
	peers []networkingv1.NetworkPolicyPeer
	ports []networkingv1.NetworkPolicyPort
}

func rules(policy *networkingv1.NetworkPolicy, direction networkingv1.PolicyType) (all []rule) {
	if direction == networkingv1.PolicyTypeEgress {
		for _, r := range policy.Spec.Egress {
			all = append(all, rule{r.To, r.Ports})
		}
		return all
	}
	for _, r := range policy.Spec.Ingress {
		all = append(all, rule{r.From, r.Ports})
	}
	return all
}

// means says whether the rule is about this place. One without peers is about every place; a selector of pods alone is about
// the policy's own namespace.
func (r rule) means(t *testing.T, own string, other place) bool {
	t.Helper()
	return len(r.peers) == 0 || slices.ContainsFunc(r.peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		require.Nil(t, peer.IPBlock, "this test knows no addresses")
		if peer.NamespaceSelector == nil {
			return other.namespace[corev1.LabelMetadataName] == own && matches(t, peer.PodSelector, other.pod)
		}
		return matches(t, peer.NamespaceSelector, other.namespace) && (peer.PodSelector == nil || matches(t, peer.PodSelector, other.pod))
	})
}

func (r rule) opens(through port) bool {
	return len(r.ports) == 0 || slices.ContainsFunc(r.ports, func(p networkingv1.NetworkPolicyPort) bool {
		return p.Port.IntVal == through.number && p.EndPort == nil && orTCP(*orDefault(p.Protocol)) == through.protocol
	})
}

func matches(t *testing.T, selector *metav1.LabelSelector, set labels.Set) bool {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	require.NoError(t, err)
	return s.Matches(set)
}

func TestOnlyWhoShouldReachesBrokersInProduction(t *testing.T) {
	t.Parallel()
	m := build(t, "overlays/production")
	broker := labels.Set(m.broker(t).Labels)
	label := labels.Set{"waggle-client": "true"}
	require.Contains(t, read(t, root+"/docs/operate/kubernetes.md"), "kubectl label namespace shop "+label.String())
	labelled := place{namespace: labels.Merge(label, labels.Set{corev1.LabelMetadataName: "shop"})}

	for name, row := range map[string]struct {
		direction networkingv1.PolicyType
		other     place
		allowed   []port
	}{
		"a pod beside the brokers":            {networkingv1.PolicyTypeIngress, in("waggle", nil), nil},
		"one with the label":                  {networkingv1.PolicyTypeIngress, in("waggle", label), []port{http}},
		"one with the label elsewhere":        {networkingv1.PolicyTypeIngress, in("shop", label), nil},
		"a pod of a namespace with the label": {networkingv1.PolicyTypeIngress, labelled, []port{http}},
		"Prometheus":                          {networkingv1.PolicyTypeIngress, in("monitoring", nil), []port{http}},
		"a broker":                            {networkingv1.PolicyTypeIngress, in("waggle", broker), []port{http, meshTCP, meshUDP}},
		"somebody called like a broker":       {networkingv1.PolicyTypeIngress, in("shop", broker), nil},
		"to a broker":                         {networkingv1.PolicyTypeEgress, in("waggle", broker), []port{http, meshTCP, meshUDP, postgres, dnsTCP, dnsUDP}},
		"to anybody else":                     {networkingv1.PolicyTypeEgress, in("shop", nil), []port{postgres, dnsTCP, dnsUDP}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, p := range allPorts {
				require.Equal(t, slices.Contains(row.allowed, p), m.passes(t, row.direction, broker, row.other, p), "port %v", p)
			}
		})
	}
}

func TestOnlyBrokersReachTheGossip(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"base", "overlays/local"} {
		m := build(t, folder)
		broker := labels.Set(m.broker(t).Labels)
		own := m.policies[0].Namespace
		for _, p := range []port{http, meshTCP, meshUDP} {
			require.True(t, m.passes(t, networkingv1.PolicyTypeIngress, broker, in(own, broker), p), "%s, port %v", folder, p)
			require.Equal(t, p == http, m.passes(t, networkingv1.PolicyTypeIngress, broker, in("shop", nil), p), "%s, port %v", folder, p)
		}
		for _, p := range allPorts {
			require.True(t, m.passes(t, networkingv1.PolicyTypeEgress, broker, in("shop", nil), p), "%s, port %v", folder, p)
		}
	}
}
