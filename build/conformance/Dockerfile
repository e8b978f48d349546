# Copyright The Kubernetes Authors.
#
# Licensed under the Apache License, Version 2.0 (the "License");
# you may not use this file except in compliance with the License.
# You may obtain a copy of the License at
#
#     http://www.apache.org/licenses/LICENSE-2.0
#
# Unless required by applicable law or agreed to in writing, software
# distributed under the License is distributed on an "AS IS" BASIS,
# WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
# See the License for the specific language governing permissions and
# limitations under the License.

# Builds agnhost like test/images/agnhost/Dockerfile, but from Debian packages instead of Alpine.
# Omits iperf, CoreDNS and the fake registry's images. See hack/testing/conformance/run.sh.

FROM kindest/e2e:debian

# Fall back to busybox for commands that Alpine includes and Debian does not.
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/busybox
RUN mkdir /uploads /opt/busybox \
 && busybox --install -s /opt/busybox \
 && useradd --uid 1000 --create-home user-defined-in-image \
 && groupadd --gid 50000 group-defined-in-image \
 && usermod --append --groups group-defined-in-image user-defined-in-image
COPY agnhost localhost.crt localhost.key /
RUN ln -s agnhost /agnhost-2

EXPOSE 80 8080 8081 9376 5000
ENTRYPOINT ["/agnhost"]
CMD ["pause"]
