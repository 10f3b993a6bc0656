package action

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var policySeeds = []string{
	`{"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":"5"}`,
	`{"deadLetterTargetArn":"dead"}`,
	`{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:r:1:a","b"]}`,
	`{"redrivePermission":"denyAll"}`,
}

// checkPolicyText asserts that an accepted policy is shown as text that XML can hold and that means the same.
func checkPolicyText(t *testing.T, text string) {
	service := &Service{Config: Config{Region: "r"}}
	for _, name := range []string{redrivePolicyName, "RedriveAllowPolicy"} {
		first := service.newConfig("q")
		if err := first.apply(map[string]string{name: text}); err != nil {
			require.Less(t, len(err.Error()), 2500)
			continue
		}

		shown := queueAttributes[name].show(first)
		require.True(t, allowedText(shown), shown)
		second := service.newConfig("q")
		require.NoError(t, second.apply(map[string]string{name: shown}), text)
		require.Equal(t, shown, queueAttributes[name].show(second))
	}
}

func TestAcceptedPoliciesReadBack(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"", `"`, ":", "0", "-", "e1", `\u0000`, "\xff", "}", "null", strings.Repeat("x", 5000)}
	for range 2000 {
		seed := policySeeds[random.IntN(len(policySeeds))]
		at := random.IntN(len(seed))
		checkPolicyText(t, seed[:at]+pieces[random.IntN(len(pieces))]+seed[at+random.IntN(2):])
	}
}

func FuzzRedrivePolicies(f *testing.F) {
	for _, seed := range policySeeds {
		f.Add(seed)
	}
	f.Fuzz(checkPolicyText)
}
