import"./index-NDlZBzbX.js";import{N as t}from"./NetworkDialog-BYTPFlol.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
