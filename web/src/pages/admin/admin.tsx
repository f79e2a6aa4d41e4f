/** `/admin` and the lists below it. */
import type { JSX } from "preact";
import { useHearing } from "../../api/news";
import { type AdminTab, useTitle } from "../../router";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Help } from "../../ui/help";
import { Head, State, Tabs } from "../../ui/parts";
import { UsageCharts } from "../usage/charts";
import { Audit, Users } from "./accounts";
import { Events } from "./events";
import { Fleet } from "./fleet";
import { Overview } from "./overview";
import { Setup } from "./setup";
import { AllStreams } from "./streams";
import { Webhooks } from "./webhooks";

const TABS: readonly AdminTab[] = [
  "overview",
  "users",
  "streams",
  "usage",
  "fleet",
  "events",
  "webhooks",
  "audit",
  "setup",
];
const pathOf = (tab: AdminTab): string => (tab === "overview" ? "/admin" : `/admin/${tab}`);

export function Admin({ tab }: { tab: AdminTab }): JSX.Element {
  useTitle(`${admin.tabs[tab]} · ${common.frame.admin}`);
  const hearing = useHearing();
  return (
    <section>
      <Head title={common.frame.admin}>
        <Help href="/docs/operations.html" />
        <State is={hearing ? admin.hearing : admin.notHearing} tone={hearing ? "good" : "warn"} />
      </Head>
      <Tabs label={common.frame.admin} tabs={TABS.map((each) => [pathOf(each), admin.tabs[each]])} now={pathOf(tab)} />
      <Tab tab={tab} />
    </section>
  );
}

function Tab({ tab }: { tab: AdminTab }): JSX.Element {
  switch (tab) {
    case "overview":
      return <Overview />;
    case "streams":
      return <AllStreams />;
    case "usage":
      return <UsageCharts account="all" />;
    case "fleet":
      return <Fleet />;
    case "events":
      return <Events />;
    case "webhooks":
      return <Webhooks />;
    case "audit":
      return <Audit />;
    case "setup":
      return <Setup />;
    case "users":
      return <Users />;
  }
}
