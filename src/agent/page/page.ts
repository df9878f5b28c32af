import { formatDuration } from '../../base/text/units.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { isOver } from '../../health/assessment/overview/current-operation.ts';
import { copyOnClick, type CopiedCommand } from './copy-command.ts';
import { element, icon } from './element.ts';
import { hostsSection } from './hosts-section.ts';
import { levelOf, LEVEL_WORDS, rankProblems } from './level.ts';
import { nextSection } from './next-section.ts';
import { operationSection } from './operation-section.ts';
import { problemsSection } from './problems-section.ts';
import { RemainingTime } from './remaining-time.ts';
import { show } from './show.ts';
import { summarySection } from './summary-section.ts';
import { showTab } from './tab.ts';
import { timelineSection } from './timeline-section.ts';
import { watchStatus } from './watch-status.ts';

// The entry of the web page. Draws the newest status, each second because of the ages in it.

const REDRAW_MS = 1000;

const remaining = new RemainingTime();
let newest: { readonly status: ClusterStatus; readonly arrivedAtMs: number } | undefined;
let isConnected = true;
let copied: CopiedCommand | undefined;

watchStatus({
  onStatus: (status) => {
    newest = { status, arrivedAtMs: performance.now() };
    isConnected = true;
    if (status.operation !== undefined) remaining.add(status.operation, newest.arrivedAtMs);
    draw();
  },
  onLost: () => {
    isConnected = false;
    draw();
  },
});
copyOnClick((change) => {
  copied = change;
  draw();
});
redraw();

function redraw(): void {
  draw();
  setTimeout(redraw, REDRAW_MS);
}

function draw(): void {
  document.body.classList.toggle('lost', !isConnected);
  if (newest === undefined) {
    show('connection', isConnected ? [] : lostConnection('The page tries again every few seconds.'));
    return;
  }
  const { status, arrivedAtMs } = newest;
  const ageMs = performance.now() - arrivedAtMs;
  drawStatus(status, Date.parse(status.at) + ageMs);
  const time = `${status.at.slice(11, 19)} UTC`;
  show('time', [element('time', { datetime: status.at }, time)]);
  show(
    'connection',
    isConnected ? [] : lostConnection(`You see the state from ${time}, ${formatDuration(ageMs)} ago.`),
  );
}

/** @param nowMs - By the clock of the agent, because the clock of the browser can be wrong. */
function drawStatus(status: ClusterStatus, nowMs: number): void {
  const { operation } = status;
  const level = levelOf(status);
  document.body.dataset['level'] = level;
  showTab(isConnected ? level : 'unknown', isConnected ? LEVEL_WORDS[level] : 'No connection');
  show('summary', summarySection(status, level));
  const { first, later } = rankProblems(status);
  show('urgent', problemsSection(first, copied));
  show('next', nextSection(status, copied));
  show('problems', problemsSection(later, copied));
  const block = operation === undefined ? [] : operationSection(operation, nowMs, remaining, copied);
  const isOpen = operation !== undefined && !isOver(operation);
  show('operation', isOpen ? block : []);
  // Until the operation is over, the agent does not read the hosts again.
  show('hosts', isOpen ? [] : hostsSection(status, nowMs));
  show('ended-operation', isOpen ? [] : block);
  show('timeline', timelineSection(status, nowMs));
}

function lostConnection(text: string): Element[] {
  return [icon('unknown'), element('p', {}, element('strong', {}, 'No connection to the agent. '), text)];
}
