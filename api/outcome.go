package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/receipt"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/domain/grant"
)

// usedID is the cause for a request whose ID has been used. It makes the client ask for the outcome.
var usedID = fault.Cause{Reason: fault.OutcomeUnknown, Detail: receipt.ErrUsed.Text}

// outcomeHandlers tells clients what has become of requests whose responses they have lost.
type outcomeHandlers struct {
	receipts *receipt.Service
}

func (s *outcomeHandlers) outcomeRoutes() []*web.Route {
	methods := map[string]web.Handler{http.MethodPost: s.resolveOutcome}
	return []*web.Route{{Pattern: discoverywire.OutcomePath, Scoped: true, Methods: methods}}
}

// resolveOutcome is POST /api/v1/outcome.
func (s *outcomeHandlers) resolveOutcome(x *web.Exchange) {
	asked, err := receiptOf(x)
	if err == nil && asked == nil {
		err = receipt.ErrMalformed
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	outcome, response, err := s.receipts.Resolve(x.Context(), x.Tenant, asked)
	refusal, refused := errors.AsType[*feature.Error](err)
	switch {
	case refused:
		x.AnswerFailure(web.Failure{Status: refusal.Status, Text: refusal.Detail, Code: refusal.Code})
	case err != nil:
		x.FailBroker("outcome not read", err)
	case outcome == receipt.Applied:
		x.W.Header().Set(discoverywire.OutcomeHeader, discoverywire.Applied)
		x.JSON(http.StatusOK, response)
	case outcome == receipt.NotApplied:
		x.W.Header().Set(discoverywire.OutcomeHeader, discoverywire.NotApplied)
		x.NoContent()
	default:
		x.AnswerFailure(web.Failure{
			Status: http.StatusConflict, Code: fault.OutcomeUnknown, Cause: fault.Cause{Reason: fault.OutcomeUnknown},
			Text: "no response is stored, but a broker before 0.8.0 may have applied the request; " +
				"check its effect before retrying",
		})
	}
}

// receiptOf returns nil for a request without an ID.
func receiptOf(x *web.Exchange) (*receipt.Receipt, error) {
	ids := x.R.Header[discoverywire.RequestIDHeader]
	switch len(ids) {
	case 0:
		return nil, nil
	case 1:
		return receipt.New(x.Tenant, x.ProducerSub, ids[0])
	default:
		return nil, receipt.ErrMalformed
	}
}

// anyWrite admits the grants that can change something in a key-value request or a transaction.
func anyWrite(x *web.Exchange) error {
	if x.Access.AllowsSome(grant.KV) || x.Access.AllowsSome(grant.Produce|grant.Consume) {
		return nil
	}
	return x.Access.Check(grant.ToUseKV("*"))
}
