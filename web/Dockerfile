# Build context: web/. The pages call the origin they came from, under /api, /rtc and /live; other bases are build arguments.
# `--build-context docs=docs` replaces this empty stage with the manual's pages.
FROM scratch AS docs

FROM node:24-alpine AS build
WORKDIR /web
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
ARG VITE_API_BASE=/api
ARG VITE_RTC_BASE=/rtc
ARG VITE_LIVE_BASE=/live
RUN VITE_API_BASE="$VITE_API_BASE" VITE_RTC_BASE="$VITE_RTC_BASE" VITE_LIVE_BASE="$VITE_LIVE_BASE" npm run build:ui
COPY --from=docs / /docs/
RUN if [ -f /docs/index.md ]; then node manual/build.ts; \
    else echo "warning: this image has no manual; add --build-context docs=docs" >&2; fi

# Runs as 101, not as root, and writes to /tmp alone.
FROM nginxinc/nginx-unprivileged:1.29-alpine
COPY nginx.conf /etc/nginx/conf.d/default.conf
COPY --from=build /web/dist /usr/share/nginx/html
EXPOSE 8080
HEALTHCHECK --interval=10s --timeout=2s CMD ["wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8080/healthz"]
