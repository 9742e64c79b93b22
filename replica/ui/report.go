package ui

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/internal/api/pb"
)

// reportPolicy lets a drill's report use its inline styles, and run no script. The frame keeps its
// origin only so that the page can measure its height.
const reportPolicy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'; sandbox allow-same-origin"

// reportKey returns the secret that opens the report of one drill. A frame cannot send the token in
// a header, and the token itself must not appear in a URL.
func (s *Server) reportKey(drill string) string {
	mac := hmac.New(sha256.New, []byte(s.token))
	mac.Write([]byte(drill))
	return hex.EncodeToString(mac.Sum(nil))
}

// reportSource publishes the URL of a drill's report. The regions' samples
// arrive after the drill has ended, so the URL changes whenever the report does.
func (s *Server) reportSource(parameters []byte) (source, error) {
	var request pb.ReportDrillRequest
	err := protojson.Unmarshal(parameters, &request)
	request.Format = "text"
	return repeat(2*time.Second, func(ctx context.Context) ([]byte, error) {
		var response pb.ReportDrillResponse
		if err := s.agent.invoke(ctx, pb.Operator_ReportDrill_FullMethodName, &request, &response); err != nil {
			return nil, err
		}
		digest := sha256.Sum256(response.GetReport())
		query := url.Values{"key": {s.reportKey(response.GetId())}, "version": {hex.EncodeToString(digest[:4])}}
		return json.Marshal(map[string]string{"url": "/reports/" + url.PathEscape(response.GetId()) + "?" + query.Encode()})
	}), err
}

func (s *Server) serveReport(w http.ResponseWriter, r *http.Request) {
	drill := r.PathValue("drill")
	if !equalSecrets(r.URL.Query().Get("key"), s.reportKey(drill)) {
		http.Error(w, "this link is from another run; open the report from the page", http.StatusUnauthorized)
		return
	}
	var response pb.ReportDrillResponse
	if err := s.agent.invoke(r.Context(), pb.Operator_ReportDrill_FullMethodName, &pb.ReportDrillRequest{Id: drill, Format: "html"}, &response); err != nil {
		http.Error(w, failureOf(err).Message, http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Security-Policy", reportPolicy)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(response.GetReport()) // this fails only if the tab has gone
}
