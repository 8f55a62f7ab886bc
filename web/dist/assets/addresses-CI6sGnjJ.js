const l=s=>/^\d+(\.[\d*]+){3}|^[\da-f:]*::|^([\da-f]+:){7}/i.test(s),d=(s="")=>l(s)||/^\d{1,3}\.\d|^[\da-f]{3,4}:[\da-f]/i.test(s);function i(s){const n=r=>r.split(/[\s,]+/).filter(Boolean),t=s.replace(/#.*/,"").replace(/\[([.:])\]/g,"$1").replace(/([\da-f:])\s*[-–—]\s*(?=\d+\.\d|[\da-f]*:)/gi,"$1-").replace(/(\d)[ \t]+(?=255\.\d)/g,"$1/").split(";").map(n);if(!t[0]?.length)return[];const a=t.map((r,e)=>e===0||d(r[0])).lastIndexOf(!0);return t.slice(0,a+1).flat()}const c=s=>s.split(`
`).flatMap(i);function o(s){const n=s.split(`
`).map(i).filter(e=>e.length),t=n.length>1&&n.every(e=>e.length===2&&!/[/*-]/.test(e.join(""))),a=n.some(e=>e.length>1)||/\[[.:]\]/.test(s),r=s.includes(";")?d:l;return a&&!t&&n.flat().every(e=>r(e))?n.flat().join(`
`):s}function f(s){if(o(s)===s)return t=>t;const n=s.split(`
`).flatMap((t,a)=>i(t).map(()=>a+1));return t=>n[t-1]??t}export{c as a,o as b,f as t};
