import"./index-Bzz12XAW.js";import{N as t}from"./NetworkDialog-D5dCq2z8.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
