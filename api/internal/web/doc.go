// Package web is what the routes of package api share: the router, and the exchange of one request and its response.
// It knows no service, and only api imports it.
//
// An Exchange passes these steps. After one that fails, the request has been answered.
//
//  1. Router finds its Route, and the caller authenticates it.
//  2. CheckQuery compares the parameters with the operation's Shape, which comes from the OpenAPI document.
//  3. It waits at the gate (Env.ShareFairly). A request with a body enters when that has arrived, so a slow upload
//     holds no share. An expensive read also waits for one of the Turns.
//  4. The handler calls ReadBody, which takes memory from the budgets of Env as bytes arrive. Body.Release returns it.
//  5. A response to an administrative change waits for the synchronous standbys (SettleChanges).
//  6. Begin ends the share and the turn, so a slow reader holds neither.
//
// An Exchange has no lock. Env has one, for the times of logged warnings.
package web
