package dashboard

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"waggle/client"
	"waggle/feature/submission"
)

const (
	// formIDField holds a random value that tells a form from another one with the same contents.
	formIDField = "form"
	// secretShown is the outcome of an action whose response had a secret, which is never stored.
	secretShown = "secret"

	// claimTimeout is how long an action that needs no database waits for one.
	claimTimeout = 3 * time.Second
	// recordTimeout bounds the write that ends a claim.
	recordTimeout = 10 * time.Second
)

var (
	errSecretShown = refuse(http.StatusConflict, "This form has already been submitted, and only its first response "+
		"had the secret. If you did not see it, rotate the key.")
	errUnfinished = refuse(http.StatusConflict, "This form has already been submitted, and its outcome is not "+
		"known yet. Check whether it took effect. To repeat it, go back and open the form again.")
)

// formID keeps the ID of a refused form, because its first submission may have taken effect.
func (v *visit) formID() field {
	return field{Name: formIDField, Type: "hidden", Value: cmp.Or(v.r.PostForm.Get(formIDField), rand.Text())}
}

// submissionID is the same for each request that sends one form with the same contents for the same user. It is empty
// for a form without an ID, such as one from a broker of 0.7.0.
func (v *visit) submissionID() string {
	if v.r.PostForm.Get(formIDField) == "" {
		return ""
	}

	user := append([]string{v.token}, v.r.Header.Values(client.TenantHeader)...)
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", user, v.r.URL.RawQuery, v.r.PostForm.Encode()))
	return hex.EncodeToString(digest[:16])
}

// runOnce runs an action and returns the parameter "done" for the next page. A repeated submission does not run, and
// gets the outcome of the first.
func (v *visit) runOnce(name string) (outcome string, err error) {
	id := v.submissionID()
	if id == "" {
		return v.run(name)
	}
	if v.authorize(name, nil, nil) != nil { // the API refuses such a user, who must not be able to store claims
		return v.run(name)
	}

	outcome, err = v.claim(id, actions[name])
	v.repeated = outcome != ""
	switch {
	case errors.Is(err, submission.ErrUnfinished):
		return "", errUnfinished
	case err != nil && actions[name].worksOffline:
		return v.run(name)
	case outcome == secretShown:
		return "", errSecretShown
	case err != nil || outcome != "":
		return outcome, err
	}

	outcome, err = v.run(name)
	v.endClaim(id, outcome, err)
	return outcome, err
}

// claim does not let the database hold up an action that works without it. It does wait for an earlier submission.
func (v *visit) claim(id string, a action) (outcome string, err error) {
	if !a.worksOffline {
		return v.submissions.Claim(v.ctx, id)
	}

	for {
		ctx, cancel := context.WithTimeout(v.ctx, claimTimeout)
		outcome, err = v.submissions.Claim(ctx, id)
		cancel()
		if !errors.Is(err, submission.ErrUnfinished) || v.ctx.Err() != nil {
			return outcome, err
		}
	}
}

// endClaim lets a form that has failed be submitted again.
func (v *visit) endClaim(id, outcome string, failure error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.ctx), recordTimeout)
	defer cancel()

	var err error
	if failure == nil {
		err = v.submissions.Finish(ctx, id, outcome)
	} else {
		err = v.submissions.Release(ctx, id)
	}
	if err != nil {
		v.logger.Info("outcome of a dashboard action not recorded", zap.Error(err))
	}
}
