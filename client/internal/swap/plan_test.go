/*
Copyright The Kubernetes Authors.

Licensed under the Apache License, Version 2.0 (the "License");
you may not use this file except in compliance with the License.
You may obtain a copy of the License at

    http://www.apache.org/licenses/LICENSE-2.0

Unless required by applicable law or agreed to in writing, software
distributed under the License is distributed on an "AS IS" BASIS,
WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
See the License for the specific language governing permissions and
limitations under the License.
*/

package swap

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	cases     = flag.Int("cases", 10000, "the number of generated cases; -short runs a tenth")
	firstSeed = flag.Int("first-seed", 0, "the seed of the first generated case")
	seed      = flag.Int("seed", -1, "run only this case, and log its steps")
)

const defaultContainer = "kubectl.kubernetes.io/default-container"

// warmUpSeconds is when the first command begins.
const warmUpSeconds = 20

// scenario is a generated case.
type scenario struct {
	method                                     Method
	image, deniedImage                         string
	replicas, maxConcurrency, minAvailable     int
	minReadySeconds, crashSeconds              int
	stopSeconds, pullSeconds, lag              int
	slowStarts, flaps                          bool
	native, alone, neverRestarts               bool
	hasProbe, sharedProbe, dependsOnProxy      bool
	hasService, guaranteed, fullNode, upstream bool
	oldCrashes, oldNeverStarts                 bool
	pending, lacksContainer, broken            bool
	// graceSeconds and minReadyFlag are 0 by default. timeoutSeconds is added to 25.
	graceSeconds, minReadyFlag, timeoutSeconds int
	// The application can have a liveness probe, which can go through the proxy.
	hasLiveness, livenessThroughProxy bool
	// The Service "primary" selects one pod. A peer Service selects one pod even if it is not Ready.
	hasPrimaryService, hasPeerServices bool
	hasLimitRange, oldImageIsGone      bool
	// The headless Service gives each pod a DNS name. The startup probe is that of the proxy.
	hasHeadlessService, hasStartupProbe bool
	// skipsPull stands for --skip-placeholders=pull.
	skipsPull bool
	// secretSeconds is how long after its first start attempt the new version gets its Secret.
	secretSeconds int
	// These events happen at that second, if it is not 0.
	deleteAt, scaleAt, breakAt, interruptAt int
	// kills has the points at which the command is killed: 2n is before request n, and 2n+1 is after
	// it. After downtime seconds and maybe a prune, the command runs again.
	kills    []int
	downtime int
	prunes   bool
	// changesMind makes the runs after a kill request the good image.
	changesMind   bool
	lostResponses bool
}

func generate(r *rand.Rand) *scenario {
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	sometime := func(n int) int {
		if oneIn(n) {
			return warmUpSeconds + 1 + r.IntN(40)
		}
		return 0
	}
	s := &scenario{
		method:   []Method{Restart, Overlap, Replace}[r.IntN(3)],
		image:    []string{goodImage, goodImage, goodImage, goodImage, retagImage, missingImage, configImage, crashImage, unreadyImage, silentImage, lateImage, trafficImage}[r.IntN(12)],
		replicas: 1 + r.IntN(4), maxConcurrency: 1 + r.IntN(3)/2, crashSeconds: 2 + r.IntN(25),
		minReadySeconds: []int{0, 0, 15}[r.IntN(3)], stopSeconds: []int{0, 1, 12}[r.IntN(3)], pullSeconds: r.IntN(4), lag: r.IntN(3),
		hasProbe: oneIn(2), dependsOnProxy: oneIn(2), hasService: !oneIn(4), guaranteed: oneIn(3), upstream: oneIn(4),
		pending: oneIn(10), lacksContainer: oneIn(12), broken: oneIn(10),
		deleteAt: sometime(6), scaleAt: sometime(6), breakAt: sometime(8), interruptAt: sometime(10),
		downtime: []int{0, 5, 40}[r.IntN(3)], prunes: oneIn(2), changesMind: oneIn(5), lostResponses: oneIn(3),
	}
	s.native = s.method == Restart && oneIn(2)
	s.alone = !s.native && oneIn(5)
	s.neverRestarts = (s.native || s.method != Restart) && oneIn(5)
	// Another tag of a broken image would be broken too.
	oldMayFail := s.image != retagImage
	s.oldCrashes = oldMayFail && !s.neverRestarts && oneIn(15)
	s.sharedProbe = s.method == Overlap && oneIn(2)
	s.fullNode = s.guaranteed && oneIn(6)
	s.hasProbe = s.hasProbe || s.image == unreadyImage
	if s.image == silentImage {
		s.dependsOnProxy, s.alone = true, false
	}
	if oneIn(3) {
		s.minAvailable = max(s.replicas-r.IntN(3), 0)
	}
	if oneIn(10) {
		s.deniedImage = []string{oldImage, pauseImage, s.image}[r.IntN(3)]
	}
	for range r.IntN(3) {
		s.kills = append(s.kills, r.IntN(12*s.replicas))
	}
	if oldMayFail && !s.oldCrashes {
		// A native sidecar that never starts would block the application, which the model omits.
		s.oldNeverStarts = !s.native && oneIn(15)
	}
	s.slowStarts, s.flaps = oneIn(2), oneIn(4)
	s.graceSeconds = []int{0, 0, 30, 600}[r.IntN(4)]
	s.minReadyFlag = []int{0, 0, 0, 4, 40}[r.IntN(5)]
	s.hasPrimaryService, s.hasPeerServices = s.hasService && oneIn(3), oneIn(4)
	s.hasLimitRange = s.guaranteed && !s.lacksContainer && oneIn(3)
	// A Pending pod cannot have a placeholder, so no dry run shows that its rollback is denied.
	mayBeGone := oldMayFail && s.deniedImage != oldImage && !s.lacksContainer
	s.oldImageIsGone = s.oldWorks() && mayBeGone && oneIn(12)
	if s.oldImageIsGone && oneIn(2) {
		s.pullSeconds = 15
	}
	s.hasLiveness = !s.alone && oneIn(5)
	// Unless the old version serves, such a probe would kill the application without any upgrade.
	oldServes := s.oldWorks() && !s.oldImageIsGone
	s.livenessThroughProxy = s.hasLiveness && oldServes && oneIn(2)
	if s.livenessThroughProxy {
		// As with the defaults, the probe fails long before the timeout.
		s.timeoutSeconds = 2 * livenessSeconds
	}
	s.hasHeadlessService = oneIn(2)
	// A Pending pod cannot become dynamic. TestRollbackOfAStuckSidecar covers such a rollback.
	s.hasStartupProbe = s.native && !s.oldImageIsGone && oneIn(2)
	return s
}

// judge runs commands against the model, and checks the guarantees after every step.
type judge struct {
	*cluster
	t        *testing.T
	requests int
	// modifyRequest can be nil.
	modifyRequest func(*Request)
	// taken has the pods that an update has taken out of service, until they are Ready again.
	taken map[*node]bool
	// readyBefore has the other containers that were ready at an update with the old version.
	readyBefore map[*node][]string
	wasReady    map[*node]bool
	// healthySeconds says for how long the API has shown a pod as healthy with the new version.
	healthySeconds map[*node]int
	// servingSeconds and drainedSeconds count those of the seconds in which the pod was Ready, and in
	// which a running command has kept it drained.
	servingSeconds, drainedSeconds map[*node]int
	// strandedSeconds says for how long a running command has drained a pod although a Service of
	// that pod has no endpoint.
	strandedSeconds map[*node]int
	attempts        map[*node]string
	// wasKilled is true once the command has been killed, so that a rollback can be late.
	wasKilled bool
	// shortage is the result of describeShortage when the current request was sent.
	shortage string
	// disturbed is true if something other than the command has affected the pods' health.
	disturbed bool
}

func newJudge(t *testing.T, s *scenario, r *rand.Rand) *judge {
	j := &judge{
		cluster: &cluster{scenario: s, rand: r, outages: map[string]int{}}, t: t,
		taken: map[*node]bool{}, readyBefore: map[*node][]string{}, wasReady: map[*node]bool{},
		healthySeconds: map[*node]int{}, attempts: map[*node]string{},
		servingSeconds: map[*node]int{}, drainedSeconds: map[*node]int{}, strandedSeconds: map[*node]int{},
	}
	for range s.replicas {
		j.createPod(0)
	}
	if s.pending {
		j.nodes[r.IntN(s.replicas)].startsAt = 1 << 30
	}
	if n := j.nodes[r.IntN(s.replicas)]; s.lacksContainer {
		n.pod.Spec.InitContainers, n.pod.Spec.Containers = nil, []v1.Container{{Name: "other", Image: "app"}}
	}
	j.nodes[r.IntN(s.replicas)].broken = s.broken
	j.nodes[r.IntN(s.replicas)].lacksOldImage = s.oldImageIsGone
	for j.seconds < warmUpSeconds {
		j.advance()
	}
	clear(j.outages)
	return j
}

func (j *judge) logf(format string, args ...any) {
	if *seed >= 0 {
		j.t.Logf("%3ds: "+format, append([]any{j.seconds}, args...)...)
	}
}

func (j *judge) request() *Request {
	image := j.image
	r := &Request{
		Method: j.method, Old: "proxy", New: "proxy2", Define: func(c *v1.Container) { c.Image = image },
		MaxConcurrency: j.maxConcurrency, Timeout: time.Duration(25+j.timeoutSeconds) * time.Second, MinReady: time.Duration(j.minReadyFlag) * time.Second,
		DrainDelay: proxySeconds * time.Second, PlaceholderImage: pauseImage,
	}
	if j.method == Restart {
		r.New = r.Old
	}
	if j.skipsPull {
		r.SkipPlaceholders = []string{pull}
	}
	if j.modifyRequest != nil {
		j.modifyRequest(r)
	}
	return r
}

// wait lets a second pass, with the scenario's events.
func (j *judge) wait() {
	j.advance()
	if len(j.nodes) > 0 {
		switch n := j.nodes[j.rand.IntN(len(j.nodes))]; j.seconds {
		case j.deleteAt:
			pod := n.pod.DeepCopy()
			pod.DeletionTimestamp = new(metav1.NewTime(j.now().Add(3 * time.Second)))
			j.store(n, pod)
			j.logf("deleted %s", pod.Name)
		case j.scaleAt:
			j.replicas++
		case j.breakAt:
			n.broken = true
			j.logf("broke %s", n.pod.Name)
		}
	}
	for _, n := range j.nodes {
		if n.pod.Status.Phase == v1.PodFailed && !j.failsLate() && !j.disturbed {
			j.violate("U1: pod %s has failed", n.pod.Name)
		}
		// Only a ready application can show that a proxy without a probe does not serve.
		isDetectable := j.image != silentImage || len(j.readyBefore[n]) > 0
		isKilled := n.process("app") != nil && n.process("app").exitCode != 0
		if isKilled && isDetectable && !j.wasKilled {
			j.violate("U1: the application of pod %s is killed", n.pod.Name)
		}
		// No rollback can make the pod Ready again.
		if isKilled && j.neverRestarts {
			j.wasReady[n] = false
		}
		if isObserved(n.pod) && podutils.IsPodReady(n.pod) && len(placeholdersOf(n.pod)) == 0 {
			delete(j.taken, n)
		}
		// After a Restart has changed the image, the old attempt stays ready until it has terminated.
		runsOld := slices.ContainsFunc(n.processes, func(p *process) bool { return p.running && p.image != p.spec.Image })
		healthy, ids := j.hasNew(n.pod) && !runsOld, ""
		for _, c := range containersOf(n.pod) {
			if status := statusOf(n.pod, c.Name); isProxy(c) || slices.Contains(j.readyBefore[n], c.Name) {
				healthy, ids = healthy && status.Ready, ids+status.ContainerID
			}
		}
		j.healthySeconds[n]++
		if !healthy || ids != j.attempts[n] {
			j.healthySeconds[n], j.attempts[n] = 0, ids
		}
		j.servingSeconds[n]++
		if j.healthySeconds[n] == 0 || (j.wasReady[n] && !podutils.IsPodReady(n.pod)) {
			j.servingSeconds[n] = 0
		}
	}
}

// checkDrains checks, after a second in which the command has waited, that it drains no pod for
// longer than necessary.
func (j *judge) checkDrains() {
	// The slack covers the delays of the kubelet and of the status.
	const slack = 8
	for _, n := range j.nodes {
		isDrained := n.pod.DeletionTimestamp == nil && slices.ContainsFunc(n.pod.Spec.Containers, func(c v1.Container) bool { return strings.HasPrefix(c.Name, "swap-drain-") })
		j.drainedSeconds[n]++
		if !isDrained || j.healthySeconds[n] == 0 {
			j.drainedSeconds[n] = 0
		}
		if j.drainedSeconds[n] > probeSeconds+slack {
			j.violate("U3: pod %s is healthy, but stays drained", n.pod.Name)
		}
		j.strandedSeconds[n]++
		if !isDrained || !j.lacksPeer(n) {
			j.strandedSeconds[n] = 0
		}
		if j.strandedSeconds[n] > slack {
			j.violate("U7: pod %s is drained, but one of its Services has no other endpoint", n.pod.Name)
		}
	}
}

// lacksPeer returns true if a Service selects the pod, but no other pod that is Ready.
func (c *cluster) lacksPeer(n *node) bool {
	if c.hasPrimaryService && n.isPrimary {
		return true
	}
	return c.hasService && !slices.ContainsFunc(c.nodes, func(other *node) bool { return other != n && other.hasTraffic() })
}

func placeholdersOf(pod *v1.Pod) []v1.Container {
	return slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool { return !strings.HasPrefix(c.Name, "swap-") })
}

func proxiesOf(pod *v1.Pod) []v1.Container {
	return slices.DeleteFunc(containersOf(pod), func(c v1.Container) bool { return !isProxy(c) })
}

func (j *judge) hasNew(pod *v1.Pod) bool {
	proxies := proxiesOf(pod)
	return len(proxies) == 1 && proxies[0].Image == j.image && strings.HasPrefix(proxies[0].Name, j.request().New)
}

// run runs the command. The status is not Done if the command was killed.
func (j *judge) run() (status Status) {
	request, observed := j.request(), &observation{}
	done, halted := map[*node]bool{}, false
	for start, steps := j.seconds, 0; j.seconds < start+(400+4*j.timeoutSeconds)*j.replicas && len(j.violations) == 0; steps++ {
		observed.now, observed.budgets, observed.slices, observed.pods = j.now(), j.budgets, j.slices, nil
		observed.services = j.services
		observed.workload = Workload{Replicas: j.replicas, MinReady: time.Duration(j.minReadySeconds) * time.Second}
		if j.interruptAt > start && j.seconds >= j.interruptAt {
			observed.interruption, halted = errors.New("interrupted"), true
		}
		for _, n := range j.nodes {
			observed.pods = append(observed.pods, n.pod)
			// If a pod that is done fails, the command must not begin another pod (U3).
			if done[n] && j.healthySeconds[n] == 0 && n.pod.DeletionTimestamp == nil {
				halted = true
			}
		}
		last := status
		var next *step
		status, next = plan(request, last, observed)
		for _, p := range status.Pods {
			n := j.nodeOf(p.Pod)
			if i := slices.IndexFunc(last.Pods, func(l Progress) bool { return l.Pod.UID == p.Pod.UID }); i < 0 || last.Pods[i].Message != p.Message {
				j.logf("%s: %s: %s", p.Pod.Name, p.State, p.Message)
			}
			if p.State == Upgraded && !done[n] {
				done[n] = true
				j.checkDone(n)
			}
		}
		observed.result = nil
		if status.Done {
			j.checkExit(status)
			return status
		}
		if steps > 1000+2*(j.seconds-start)+20*j.replicas {
			j.violate("the planner does not wait")
		}
		if next == nil {
			j.wait()
			j.checkDrains()
			continue
		}
		if j.killIfDue() {
			return status
		}
		j.shortage = j.describeShortage()
		if j.rand.IntN(8) == 0 {
			// The request is slow, so the pod can change meanwhile.
			j.wait()
		}
		observed.result = j.perform(next, halted)
		if j.killIfDue() {
			return status
		}
	}
	if len(j.violations) == 0 {
		j.violate("the command hangs")
	}
	return status
}

// killIfDue counts a point before or after a request, and returns true if the scenario kills the
// command there.
func (j *judge) killIfDue() bool {
	j.requests++
	if !slices.Contains(j.kills, j.requests-1) {
		return false
	}
	j.wasKilled = true
	clear(j.drainedSeconds)
	clear(j.strandedSeconds)
	return true
}

func (j *judge) nodeOf(pod *v1.Pod) *node {
	if i := slices.IndexFunc(j.nodes, func(n *node) bool { return n.pod.UID == pod.UID }); i >= 0 {
		return j.nodes[i]
	}
	return nil
}

// perform does what Cluster.perform does.
func (j *judge) perform(next *step, halted bool) *result {
	n := j.nodeOf(next.pod)
	if n == nil || n.pod.ResourceVersion != next.pod.ResourceVersion {
		return nil
	}
	r := &result{step: next, hasExemptions: !j.upstream}
	for _, check := range next.checks {
		if r.err = j.admit(n.pod, check.pod); r.err != nil {
			break
		}
		r.admitted = append(r.admitted, check.pod)
	}
	if next.checks != nil {
		if dynamiccontainers.IsStorageNearQuota(r.err) {
			j.wait()
		}
		return r
	}
	if r.err = j.admit(n.pod, next.updated); r.err != nil {
		j.logf("%s: rejected: %v", n.pod.Name, r.err)
		j.wait()
		return r
	}
	j.logf("%s: update to %v", n.pod.Name, describeContainers(next.updated))
	j.checkUpdate(n, next.updated, halted)
	j.write(n, next.updated)
	if j.lostResponses && j.rand.IntN(3) == 0 {
		return nil
	}
	return r
}

func describeContainers(pod *v1.Pod) (descriptions []string) {
	for _, c := range containersOf(pod) {
		descriptions = append(descriptions, c.Name+"="+c.Image)
	}
	return descriptions
}

// describeShortage returns "" if U2 allows taking another pod out of service.
func (j *judge) describeShortage() string {
	unavailable, healthy := max(j.replicas-len(j.nodes), 0), 0
	for _, n := range j.nodes {
		if podutils.IsPodReady(n.pod) && n.pod.DeletionTimestamp == nil && !j.taken[n] {
			healthy++
		} else {
			unavailable++
		}
	}
	budgetForbids := j.minAvailable > 0 && healthy <= j.minAvailable
	if unavailable >= j.maxConcurrency || budgetForbids {
		return fmt.Sprintf("%d healthy and %d unavailable pods", healthy, unavailable)
	}
	return ""
}

// leftovers returns the annotations that the command must delete before it exits.
func leftovers(pod *v1.Pod) (keys []string) {
	for key := range pod.Annotations {
		if key != defaultContainer && !strings.HasPrefix(key, discardPrefix) {
			keys = append(keys, key)
		}
	}
	return keys
}

// checkUpdate checks U1, U2, and that U3 stops the rollout.
func (j *judge) checkUpdate(n *node, updated *v1.Pod, halted bool) {
	pod := n.pod
	for _, c := range containersOf(pod) {
		// The proxy and the placeholders belong to the upgrade.
		if isProxy(c) || strings.HasPrefix(c.Name, "swap-") {
			continue
		}
		after := dynamiccontainers.FindContainer(containersOf(updated), c.Name)
		if after == nil || !equality.Semantic.DeepEqual(c, *after) {
			j.violate("U1: an update changes container %s", c.Name)
		}
	}
	isFirst := len(leftovers(pod)) == 0 && len(leftovers(updated)) > 0
	if isFirst {
		j.readyBefore[n], j.wasReady[n] = nil, podutils.IsPodReady(pod)
	}
	hasOld := slices.ContainsFunc(proxiesOf(pod), func(c v1.Container) bool { return c.Image == oldImage })
	if hasOld && statusOf(pod, "app").Ready {
		j.readyBefore[n] = []string{"app"}
	}
	if isFirst && halted {
		j.violate("U3: the upgrade of pod %s begins after a failure or an interruption", pod.Name)
	}
	if isFirst && j.deniedImage == oldImage {
		j.violate("pod %s is changed although its rollback is denied", pod.Name)
	}

	disrupts := slices.ContainsFunc(containersOf(updated), func(c v1.Container) bool {
		if existing := dynamiccontainers.FindContainer(containersOf(pod), c.Name); existing != nil {
			return existing.Image != c.Image
		}
		return j.upstream || !dynamiccontainers.HasReadinessExemption(updated, c.Name)
	})
	takesOutOfService := disrupts && !j.taken[n] && podutils.IsPodReady(pod)
	// A rollback never waits for other pods.
	isRollback := !hasOld && !isFirst
	if takesOutOfService && !isRollback && j.shortage != "" {
		j.violate("U2: pod %s is taken out of service with %s", pod.Name, j.shortage)
	}
	j.taken[n] = j.taken[n] || disrupts
}

// checkStop checks U2, U6, and that the next image is on the node, when the old version is stopped.
func (c *cluster) checkStop(n *node, p *process) {
	if p.image != oldImage || c.oldCrashes {
		return
	}
	pulledAt, hasBegunPull := n.images[c.image]
	hasNewImage := hasBegunPull && pulledAt <= c.seconds && c.image != missingImage
	// If the requested image changes, the pod can be stopping for the earlier one.
	if !hasNewImage && !c.changesMind && !c.skipsPull {
		c.violate("pod %s stops the old version before it has the new image", n.pod.Name)
	}
	// prune ends a drain, and a new replica can come too late for one.
	hasPeer := slices.ContainsFunc(c.nodes, func(other *node) bool {
		return other != n && other.startsAt == 0 && !slices.Contains(other.served, false)
	})
	mustDrain := c.hasService && hasPeer && !c.lacksPeer(n)
	if mustDrain && c.method != Overlap && slices.Contains(n.served, true) {
		c.violate("U6: pod %s gets requests while its proxy stops", n.pod.Name)
	}
	mayForbidDrain := c.hasService || c.hasHeadlessService || c.lacksPeer(n)
	hasOnlyBudget := c.minAvailable > 0 && !mayForbidDrain
	if hasOnlyBudget && c.method != Overlap && podutils.IsPodReady(n.pod) {
		c.violate("U2: the budget counts pod %s as healthy while its proxy stops", n.pod.Name)
	}
}

// checkStart checks that only Overlap runs two versions concurrently.
func (c *cluster) checkStart(n *node) {
	if c.method != Overlap && slices.ContainsFunc(n.processes, func(p *process) bool { return isProxy(p.spec) && p.running }) {
		c.violate("pod %s starts a proxy while another has the port", n.pod.Name)
	}
}

// checkDone checks U3 for a pod that is reported as upgraded.
func (j *judge) checkDone(n *node) {
	if j.healthySeconds[n] <= probeSeconds {
		j.violate("U3: pod %s is done after it was healthy for %ds", n.pod.Name, j.healthySeconds[n])
	}
	required := j.requiredSeconds()
	if j.hasLiveness && j.minReadyFlag == 0 && len(j.readyBefore[n]) > 0 {
		required = livenessSeconds
	}
	if j.servingSeconds[n] < required {
		j.violate("U3: pod %s is done after it has served for %ds, want %ds", n.pod.Name, j.servingSeconds[n], required)
	}
	if slices.ContainsFunc(n.processes, func(p *process) bool { return p.running && p.image == oldImage }) {
		j.violate("U3: pod %s is done while the old version runs", n.pod.Name)
	}
	// Only an application that was ready can show that the silent version does not serve.
	isVisiblySilent := j.image == silentImage && len(j.readyBefore[n]) > 0
	if j.image == unreadyImage || isVisiblySilent {
		j.violate("U3: pod %s is done with a version that does not serve", n.pod.Name)
	}
}

// checkExit checks U4, and that the command has left nothing behind (U5).
func (j *judge) checkExit(status Status) {
	j.logf("exit: %v", status.Err)
	for _, p := range status.Pods {
		if status.Err == nil {
			j.checkSuccess(p)
		}
		j.checkFinalPod(p)
	}
}

// checkSuccess checks U4 for a pod of a command that has succeeded.
func (j *judge) checkSuccess(p Progress) {
	pod := p.Pod
	if j.hasNew(pod) {
		return
	}
	// The command may skip a pod that is not running, if it reports the reason.
	if !dynamiccontainers.AcceptsUpdates(pod) && p.State == Skipped && p.Message != "" {
		return
	}
	j.violate("U4: the command succeeds, but pod %s is %s and has %v", pod.Name, p.State, describeContainers(pod))
}

// checkFinalPod checks that the command has completed the upgrade or the rollback of the pod.
func (j *judge) checkFinalPod(p Progress) {
	pod := p.Pod
	// The command cannot clean up a pod that is not running, and skips one that never had a proxy.
	if !dynamiccontainers.AcceptsUpdates(pod) || pod.Spec.Containers[0].Name == "other" {
		return
	}
	// Another command is in charge of a pod that is still waiting.
	if j.changesMind && p.State == Waiting {
		return
	}
	proxies := proxiesOf(pod)
	if len(placeholdersOf(pod)) > 0 || len(proxies) != 1 || len(leftovers(pod)) > 0 {
		j.violate("U5: pod %s is left with the containers %v and the annotations %v", pod.Name, describeContainers(pod), leftovers(pod))
		return
	}
	proxy := proxies[0]
	if pod.Annotations[defaultContainer] != proxy.Name || containersOf(pod)[0].Name != proxy.Name {
		j.violate("container %s of pod %s is no longer the first and the default container", proxy.Name, pod.Name)
		return
	}
	isRolledBack := p.State == Failed && proxy.Image == oldImage
	// If the kubelet does not stop the new version, "kubectl set image" would wait too.
	n := j.nodeOf(pod)
	isStuck := slices.ContainsFunc(n.processes, func(p *process) bool { return p.stopsAt > j.seconds+j.stopSeconds })
	canRecover := j.wasReady[n] && j.isHealthy() && !isStuck
	if isRolledBack && canRecover && !podutils.IsPodReady(pod) {
		j.violate("U3: the command exits before pod %s is restored", pod.Name)
		return
	}
	if j.mustBeRolledBack() && j.hasNew(pod) && !j.disturbed {
		j.violate("U3: pod %s keeps a version that fails", pod.Name)
	}
}

// isRejected returns true if a pod has a live lease of another command.
func isRejected(status Status) bool {
	return status.Err != nil && strings.HasPrefix(status.Err.Error(), "another command is upgrading")
}

// isHealthy returns true if only the new version can make a pod unready.
func (s *scenario) isHealthy() bool {
	appWorks := !s.broken && s.breakAt == 0
	return s.oldWorks() && appWorks
}

// oldWorks returns true if the old version starts and keeps running.
func (s *scenario) oldWorks() bool {
	return !s.oldCrashes && !s.oldNeverStarts
}

// leaseExpires returns true if the lease of a killed command expires before the next run.
func (s *scenario) leaseExpires() bool {
	return s.downtime > 31
}

// requiredSeconds returns for how long a pod without a liveness probe must serve (U3).
func (s *scenario) requiredSeconds() int {
	return cmp.Or(s.minReadyFlag, max(10, s.minReadySeconds))
}

func (s *scenario) failsLate() bool {
	return s.image == lateImage || s.image == trafficImage
}

// mustBeRolledBack returns true if the new version fails before its verification can end.
func (s *scenario) mustBeRolledBack() bool {
	failsInTime := s.crashSeconds+proxySeconds+2 < s.requiredSeconds()
	switch s.image {
	case lateImage:
		return failsInTime
	case trafficImage:
		return failsInTime && s.hasService && s.isHealthy()
	}
	return slices.Contains([]string{missingImage, configImage, crashImage, unreadyImage}, s.image)
}

// mustSucceed returns true if nothing justifies a failure of the last run.
func (s *scenario) mustSucceed(replicas int) bool {
	// A version that fails is rolled back.
	if s.image != goodImage && s.image != retagImage {
		return false
	}
	// The command cannot tell other failures from those of the new version.
	if !s.isHealthy() {
		return false
	}
	// The command can find in advance that it cannot upgrade a pod.
	if s.lacksContainer || s.fullNode || s.deniedImage != "" {
		return false
	}
	// Only Restart can fix a pod that is Pending because its image is gone.
	if s.oldImageIsGone && s.method != Restart {
		return false
	}
	// U2 can block until the timeout, unless the upgrade keeps the pod in service.
	isBlocked := s.pending || s.minAvailable >= replicas
	staysInService := s.method == Overlap && !s.upstream
	if isBlocked && !staysInService {
		return false
	}
	// The command needs a running pod to upgrade.
	runningPods := replicas - min(s.deleteAt, 1)
	if s.pending {
		runningPods--
	}
	return runningPods > 0
}

// complete runs the command until a run is neither killed nor interrupted, and returns its status.
func (j *judge) complete() Status {
	replicas := j.replicas
	for len(j.violations) == 0 {
		status := j.run()
		if isRejected(status) && status.Done {
			if !j.changesMind || j.leaseExpires() {
				j.violate("U5: the command is rejected without a cause")
			}
			for range lease / time.Second {
				j.wait()
			}
			continue
		}
		if isInterrupted := status.Err != nil && status.Err.Error() == "interrupted"; status.Done && !isInterrupted {
			if status.Err != nil && j.mustSucceed(replicas) && !j.disturbed {
				j.violate("U5: the command fails without a cause: %v", status.Err)
			}
			j.checkStatuses(status)
			return status
		}
		j.logf("killed")
		for range j.downtime {
			j.wait()
		}
		for _, n := range j.nodes {
			if j.prunes && dynamiccontainers.AcceptsUpdates(n.pod) {
				j.checkPrune(n)
			}
		}
		if j.changesMind && j.image != goodImage {
			// The names of the first command can be in use.
			j.disturbed = j.method != Restart || j.failsLate() || j.image == silentImage
			j.image = goodImage
		}
	}
	return Status{}
}

// checkStatuses checks that the command has left no status behind (U7).
func (j *judge) checkStatuses(status Status) {
	outages := maps.Clone(j.outages)
	for range j.stopSeconds + 5 {
		j.advance()
	}
	j.outages = outages
	for _, p := range status.Pods {
		n := j.nodeOf(p.Pod)
		if j.upstream || n == nil || !dynamiccontainers.AcceptsUpdates(n.pod) {
			continue
		}
		for _, s := range n.pod.Status.ContainerStatuses {
			if dynamiccontainers.FindContainer(n.pod.Spec.Containers, s.Name) == nil {
				j.violate("U7: pod %s has a status for container %s", n.pod.Name, s.Name)
			}
		}
	}
}

// setImage runs "kubectl set image" on one pod at a time.
func (j *judge) setImage() {
	for _, n := range j.nodes {
		pod := n.pod.DeepCopy()
		if proxy := find(pod, "proxy"); proxy != nil {
			proxy.Image = j.image
		}
		j.write(n, pod)
		for range j.stopSeconds + 20 {
			j.advance()
		}
	}
}

// isComparable returns true if only the upgrade can take the pods of a Service out of it.
func (s *scenario) isComparable() bool {
	isDisturbed := s.oldCrashes || s.deleteAt > 0 || s.breakAt > 0
	// An earlier command can have tried a bad version.
	isDisturbed = isDisturbed || s.changesMind
	// Kubernetes 1.38 has no exemptions, so the pull takes the pod out of its Services.
	return s.method == Restart && !isDisturbed && !s.upstream
}

// compareWithSetImage checks U7 after a successful run. baseline has the same scenario.
func (j *judge) compareWithSetImage(baseline *judge) {
	baseline.advance()
	wasDown := maps.Clone(baseline.outages)
	baseline.image = j.image
	baseline.setImage()
	for service, seconds := range j.outages {
		if wasDown[service] == 0 && seconds > baseline.outages[service]+2 {
			j.violate("U7: Service %s has no endpoint for %ds, but for %ds with kubectl set image", service, seconds, baseline.outages[service])
		}
	}
}

// checkPrune checks that prune removes the expired placeholders, unless the pod has no proxy.
func (j *judge) checkPrune(n *node) {
	before := len(placeholdersOf(n.pod))
	j.prune(n)
	after, hasProxy := len(placeholdersOf(n.pod)), len(proxiesOf(n.pod)) > 0
	keepsExpired := hasProxy && after > 0 && j.leaseExpires()
	// A pod without a proxy needs its placeholders, one of which has the copy of the record.
	removesNeeded := !hasProxy && after != before
	if keepsExpired || removesNeeded {
		j.violate("U5: prune leaves %d of %d placeholders in pod %s", after, before, n.pod.Name)
	}
	// Without its placeholder, a pod whose only container fails is not protected.
	if j.neverRestarts && after < before {
		j.disturbed = true
	}
}

// TestGeneratedCases checks the guarantees on random cases. To debug one, pass -seed and -v.
func TestGeneratedCases(t *testing.T) {
	first, count := *firstSeed, *cases
	if *seed >= 0 {
		first, count = *seed, 1
	} else if testing.Short() {
		count /= 10
	}
	failures, comparisons, states := 0, 0, map[State]int{}
	for i := first; i < first+count && failures < 5; i++ {
		newCase := func() *judge {
			r := rand.New(rand.NewPCG(uint64(i), 0))
			return newJudge(t, generate(r), r)
		}
		j := newCase()
		description := fmt.Sprintf("%+v", *j.scenario)
		status := j.complete()
		for _, p := range status.Pods {
			states[p.State]++
		}
		if status.Done && status.Err == nil && j.isComparable() {
			comparisons++
			j.compareWithSetImage(newCase())
		}
		if len(j.violations) > 0 {
			failures++
			t.Errorf("-seed=%d: %.300s\n%s", i, j.violations[0], description)
		}
	}
	t.Logf("%d cases, %d of them compared with kubectl set image, with the final states %v", count, comparisons, states)
}

// TestEveryInterruption kills each method before and after each of its requests.
func TestEveryInterruption(t *testing.T) {
	for _, method := range []Method{Restart, Overlap, Replace} {
		for _, image := range []string{goodImage, missingImage, silentImage} {
			for _, downtime := range []int{0, 40} {
				for kill, killed := 0, true; killed; kill++ {
					j := newJudge(t, &scenario{
						method: method, image: image, replicas: 2, maxConcurrency: 1, stopSeconds: 2, lag: 1, hasService: true, dependsOnProxy: true,
						kills: []int{kill}, downtime: downtime, prunes: true,
					}, rand.New(rand.NewPCG(0, 0)))
					status := j.complete()
					if len(j.violations) > 0 || (status.Err == nil) != (image == goodImage) {
						t.Fatalf("%+v: got the error %v and the violations %.300q", *j.scenario, status.Err, j.violations)
					}
					killed = kill < j.requests
				}
			}
		}
	}
}

func TestRequestsGrowLinearly(t *testing.T) {
	perPod := func(replicas int) float64 {
		j := newJudge(t, &scenario{method: Restart, image: goodImage, replicas: replicas, maxConcurrency: replicas / 10, hasService: true}, rand.New(rand.NewPCG(0, 0)))
		if status := j.complete(); status.Err != nil || len(j.violations) > 0 {
			t.Fatal(status.Err, j.violations)
		}
		return float64(j.requests) / 2 / float64(replicas)
	}
	if small, large := perPod(20), perPod(200); large > 1.5*small {
		t.Errorf("got %.1f steps per pod for 200 pods, and %.1f for 20", large, small)
	}
}
