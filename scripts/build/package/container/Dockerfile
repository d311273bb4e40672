# Built in the folder that `npm run package -- container` makes, where the executable lies beside this file.
FROM debian:12-slim AS root
# For journalctl, with which the agent reads the journal of its node.
RUN apt-get update && apt-get install -y --no-install-recommends systemd
COPY lokits LICENSE NOTICES make-root.sh /source/
RUN sh /source/make-root.sh /image

FROM scratch
COPY --from=root /image /
# The user of Loki's image and charts, so that their volumes stay writable.
USER 10001:10001
# Garbage is collected sooner, and beside the work.
ENV BUN_JSC_heapGrowthMaxIncrease=0.4
ENV BUN_JSC_smallHeapGrowthFactor=1.4
ENV BUN_JSC_gcMaxHeapSize=25165824
ENV BUN_JSC_minEdenToOldGenerationRatio=0.25
ENV BUN_JSC_codeBlockAgingLeaseMultiplier=20
ENV BUN_JSC_percentCPUPerMBForFullTimer=0.00001
ENV BUN_JSC_percentCPUPerMBForEdenTimer=0.00002
ENV BUN_JSC_largeHeapSize=33554432
ENV BUN_GC_TIMER_INTERVAL=10000
ENV BUN_IDLE_GC_SECONDS=30,110,480
ENV BUN_JSC_useWarmUpMarkedBlocks=0
ENV BUN_JSC_useLoopUnrolling=0
ENV BUN_JSC_thresholdForFTLOptimizeAfterWarmUp=500000
ENV BUN_JSC_globalInliningPlanBudgetForDFG=400
ENV BUN_JSC_globalInliningPlanBudgetForFTL=1500
EXPOSE 3100 9095 7946
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["/usr/bin/lokits", "serve", "-health"]
# Charts and compose files give Loki's image nothing but flags.
ENTRYPOINT ["/usr/bin/lokits", "serve"]
CMD ["-server.http-listen-address=0.0.0.0"]
